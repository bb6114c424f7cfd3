#include "conclave/runner/health/check_options.h"

#include <memory>
#include <utility>

#include <sys/wait.h>

#include "conclave/runner/guardian/repeated_command.h"

namespace conclave::runner {
namespace {

// A check has failed at its deadline, although it may ignore SIGTERM, or hang in the kernel on a
// dead disk. So the verdict does not wait for its end, and the next check kills what is left.
class CheckLine {
 public:
  explicit CheckLine(GuardedCommand line) : line_(std::move(line)) {}

  Result<void> run(Duration timeout, const std::stop_token& stop) {
    const Instant deadline = BootClock::now() + timeout;
    if (runs_) line_.end_now();
    std::optional<CommandEnd> end;
    if (!runs_ || await_end(deadline, stop)) {
      start_once(line_, {});
      end = await_end(deadline, stop);
      if (!end) line_.terminate();
    }
    if (runs_ && stop.stop_requested()) await_end(BootClock::now() + 2 * KillSchedule::kGrace, {});
    if (!end || BootClock::now() >= deadline) {
      return Error{Errc::io, "the check has not ended in time"};
    }
    if (!end->started) return Error{Errc::io, "the check cannot be run"};
    if (end->cause == EndCause::abandoned) {
      return Error{Errc::io, "the check's guardian was killed; start conclave again"};
    }
    const int ended = end->wait_status;
    const int status = WIFEXITED(ended) ? WEXITSTATUS(ended) : 128 + WTERMSIG(ended);
    if (status == 0) return {};
    return Error{Errc::io, "the check has ended with " + std::to_string(status)};
  }

 private:
  std::optional<CommandEnd> await_end(Instant deadline, const std::stop_token& stop) {
    const std::optional<CommandEnd> end = conclave::await_end(line_, stop, deadline);
    runs_ = !end;
    return end;
  }

  GuardedCommand line_;
  bool runs_ = false;
};

}  // namespace

Result<std::optional<HealthCheck>> prepare_check(const CheckOptions& options,
                                                 std::span<char> command_line) {
  if (!options.has_check()) return std::optional<HealthCheck>();
  const auto check_by = [&options](auto runner) {
    return std::optional<HealthCheck>(
        std::in_place, options.pace,
        [runner, timeout = options.timeout](const std::stop_token& stop) {
          return runner->run(timeout, stop);
        });
  };
  if (options.probe) {
    Result<Probe> probe = Probe::make(*options.probe);
    if (!probe) return probe.error();
    return check_by(std::make_shared<Probe>(*std::move(probe)));
  }
  auto line = GuardedCommand::prepare({"/bin/sh", "-c", options.line},
                                      {.repeated = true, .outlasts_readers = true}, command_line);
  if (!line) return line.error();
  return check_by(std::make_shared<CheckLine>(*std::move(line)));
}

}  // namespace conclave::runner
