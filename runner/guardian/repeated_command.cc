#include "conclave/runner/guardian/repeated_command.h"

#include <algorithm>
#include <chrono>
#include <optional>

#include <poll.h>

#include "conclave/base/os/stop.h"

namespace conclave {

void start_once(GuardedCommand& command,
                std::vector<std::pair<std::string, std::string>> environment) {
  constexpr std::chrono::hours kNoDeadline(24 * 365 * 100);
  command.start(kNoDeadline, BootClock::now() + kNoDeadline, std::move(environment));
}

std::optional<CommandEnd> await_end(GuardedCommand& command, const std::stop_token& stop,
                                    Instant deadline) {
  const StopEvent stopped(stop);
  for (;;) {
    const std::optional<CommandEnd> end = command.poll_end();
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(
        std::min<Duration>(deadline - BootClock::now(), std::chrono::minutes(1)));
    if (end || stop.stop_requested() || left.count() <= 0) return end;
    pollfd sources[2] = {{command.fd(), POLLIN, 0}, {stopped.fd(), POLLIN, 0}};
    ::poll(sources, 2, static_cast<int>(left.count()));
  }
}

CommandEnd run_once(GuardedCommand& command,
                    std::vector<std::pair<std::string, std::string>> environment,
                    const std::stop_token& stop, Instant deadline) {
  start_once(command, std::move(environment));
  std::optional<CommandEnd> end = await_end(command, stop, deadline);
  if (!end) command.terminate();
  while (!end) end = await_end(command, {}, Instant::max());
  return *end;
}

}  // namespace conclave
