#include "conclave/cli/verbs/repeated_command.h"

#include <algorithm>
#include <chrono>
#include <optional>

#include <poll.h>

#include "conclave/cli/signals.h"

namespace conclave::cli {

CommandEnd run_once(GuardedCommand& command,
                    std::vector<std::pair<std::string, std::string>> environment,
                    const std::stop_token& stop, Instant deadline) {
  constexpr std::chrono::hours kNoDeadline(24 * 365 * 100);
  command.start(kNoDeadline, BootClock::now() + kNoDeadline, std::move(environment));
  const StopEvent stopped(stop);
  std::optional<CommandEnd> end;
  for (bool told = false; !(end = command.poll_end());) {
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(
        std::min<Duration>(deadline - BootClock::now(), std::chrono::minutes(1)));
    if (!told && (stop.stop_requested() || left.count() <= 0)) {
      command.terminate();
      told = true;
    }
    pollfd sources[2] = {{command.fd(), POLLIN, 0}, {told ? -1 : stopped.fd(), POLLIN, 0}};
    ::poll(sources, 2, told ? -1 : static_cast<int>(left.count()));
  }
  return *end;
}

}  // namespace conclave::cli
