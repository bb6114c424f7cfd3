#include "conclave/runner/health/check_options.h"

#include <cstddef>
#include <memory>
#include <utility>

#include "conclave/base/text/format.h"

namespace conclave::runner {
namespace {

Result<CheckRun> prepare_one_check(const CheckTarget& target, const CheckOptions& options,
                                   std::span<char> command_line) {
  const Duration timeout = options.timeout;
  if (const auto* const address = std::get_if<ProbeTarget>(&target)) {
    Result<Probe> probe = Probe::make(*address);
    if (!probe) return probe.error();
    return CheckRun([probe = *std::move(probe), timeout](
                        const std::stop_token& stop, const ShellLine::Environment&, HookReport&) {
      return probe.run(timeout, stop);
    });
  }
  auto line = ShellLine::prepare(
      std::get<std::string>(target),
      {.prints_errors_once = options.prints_errors_once, .takes_reports = options.takes_reports},
      command_line);
  if (!line) return line.error();
  return CheckRun([line = std::make_shared<ShellLine>(*std::move(line)), timeout](
                      const std::stop_token& stop, const ShellLine::Environment& environment,
                      HookReport& report) -> Result<void> {
    const Result<std::string> ran = line->run(timeout, stop, environment);
    report.add(line->report());
    if (!ran) return Error{Errc::io, "the check " + ran.error().message};
    return {};
  });
}

}  // namespace

Result<CheckRun> prepare_check_run(const CheckOptions& options, std::span<char> command_line) {
  std::vector<CheckRun> checks;
  for (const CheckTarget& target : options.checks) {
    Result<CheckRun> check = prepare_one_check(target, options, command_line);
    if (!check) return check.error();
    checks.push_back(*std::move(check));
  }
  if (checks.empty()) return CheckRun();
  if (checks.size() == 1) return std::move(checks.front());
  return CheckRun([checks = std::move(checks)](const std::stop_token& stop,
                                               const ShellLine::Environment& environment,
                                               HookReport& report) -> Result<void> {
    for (std::size_t i = 0; i < checks.size(); ++i) {
      const Result<void> passed = checks[i](stop, environment, report);
      if (passed) continue;
      return Error{Errc::io,
                   formatted("--check {} of {}: {}", i + 1, checks.size(), passed.error().message)};
    }
    return {};
  });
}

}  // namespace conclave::runner
