#include "conclave/runner/health/check_options.h"

#include <functional>
#include <memory>
#include <utility>

namespace conclave::runner {

Result<CheckRun> prepare_check_run(const CheckOptions& options, std::span<char> command_line) {
  if (!options.has_check()) return CheckRun();
  const Duration timeout = options.timeout;
  if (options.probe) {
    Result<Probe> probe = Probe::make(*options.probe);
    if (!probe) return probe.error();
    return CheckRun([probe = *std::move(probe), timeout](const std::stop_token& stop,
                                                         const ShellLine::Environment&) {
      return probe.run(timeout, stop);
    });
  }
  auto line = ShellLine::prepare(options.line, {.prints_errors_once = options.prints_errors_once},
                                 command_line);
  if (!line) return line.error();
  return CheckRun(
      [line = std::make_shared<ShellLine>(*std::move(line)), timeout](
          const std::stop_token& stop, const ShellLine::Environment& environment) -> Result<void> {
        const Result<std::string> ran = line->run(timeout, stop, environment);
        if (!ran) return Error{Errc::io, "the check " + ran.error().message};
        return {};
      });
}

Result<std::optional<HealthCheck>> prepare_check(const CheckOptions& options,
                                                 std::span<char> command_line) {
  if (!options.has_check()) return std::optional<HealthCheck>();
  Result<CheckRun> check = prepare_check_run(options, command_line);
  if (!check) return check.error();
  return std::optional(HealthCheck(
      options.pace,
      [check = *std::move(check)](const std::stop_token& stop) { return check(stop, {}); }));
}

}  // namespace conclave::runner
