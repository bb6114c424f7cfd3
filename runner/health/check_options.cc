#include "conclave/runner/health/check_options.h"

#include <functional>
#include <memory>
#include <utility>

#include "conclave/runner/health/shell_line.h"

namespace conclave::runner {

Result<std::optional<HealthCheck>> prepare_check(const CheckOptions& options,
                                                 std::span<char> command_line) {
  if (!options.has_check()) return std::optional<HealthCheck>();
  HealthCheck::Check check;
  if (options.probe) {
    Result<Probe> probe = Probe::make(*options.probe);
    if (!probe) return probe.error();
    check = std::bind_front(&Probe::run, *std::move(probe), options.timeout);
  } else {
    auto line = ShellLine::prepare(options.line, /*captures_output=*/false, command_line);
    if (!line) return line.error();
    check = [line = std::make_shared<ShellLine>(*std::move(line)),
             timeout = options.timeout](const std::stop_token& stop) -> Result<void> {
      const Result<std::string> ran = line->run(timeout, stop);
      if (!ran) return Error{Errc::io, "the check " + ran.error().message};
      return {};
    };
  }
  return std::optional(HealthCheck(options.pace, std::move(check)));
}

}  // namespace conclave::runner
