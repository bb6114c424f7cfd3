#include "conclave/play/console.h"

#include <cerrno>
#include <cstdlib>

#include "conclave/play/director.h"
#include "conclave/play/lines.h"

namespace play {

conclave::Result<void> start_console(Stage& stage, Screen& screen, StoryTime now,
                                     const std::string& endpoints) {
  // NOLINTNEXTLINE(concurrency-mt-unsafe): nobody changes the environment
  if (std::getenv("DEMO_CONSOLE") == nullptr) return {};
  // Not any free port, so that a page which is left open shows one story after another.
  constexpr int kFirstPort = 2391;
  constexpr int kPorts = 8;
  for (int port = kFirstPort; port < kFirstPort + kPorts; ++port) {
    const std::string address = "127.0.0.1:" + std::to_string(port);
    if (accepts_connections(address)) continue;
    screen.event(now, "console", "watch this story at http://" + address + "/", Tone::good);
    return stage.start("console", {own_directory() + "/conclave", "console", "--quiet",
                                   "--read-only", "--endpoints", endpoints, "--listen", address,
                                   "--title", program_invocation_short_name});
  }
  screen.event(now, "console", "is left out: its ports are taken");
  return {};
}

}  // namespace play
