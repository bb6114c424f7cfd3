#include <cstdlib>
#include <iostream>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <unistd.h>

#include "conclave/tour/director.h"

namespace {

constexpr char kUsage[] =
    "usage: tour [--server PATH]\n"
    "\n"
    "Starts a server on this machine, and shows a lock, an election, a semaphore and the\n"
    "registry at work. Takes half a minute and leaves nothing behind.\n"
    "\n"
    "  --server PATH  the store: conclaved or etcd (default: conclaved beside this program)\n"
    "\n"
    "Exit status: 0 all checks passed; 1 a step or a check failed, or standard output cannot be\n"
    "written; 2 usage.\n";

// With a variable such as ETCD_CONFIG_FILE, the tour's server would open the user's own data.
// DEMO_CONSOLE would ask for the command, which the tour does not build.
void forget_server_settings() {
  std::vector<std::string> names{"DEMO_CONSOLE"};
  for (char** entry = environ; *entry != nullptr; ++entry) {
    const std::string_view variable = *entry;
    if (variable.starts_with("CONCLAVE_") || variable.starts_with("ETCD_")) {
      names.emplace_back(variable.substr(0, variable.find('=')));
    }
  }
  // NOLINTNEXTLINE(concurrency-mt-unsafe): one thread
  for (const std::string& name : names) ::unsetenv(name.c_str());
}

}  // namespace

int main(int argc, char** argv) {
  if (!play::output_is_open()) return 1;
  std::vector<std::string> words(argv + 1, argv + argc);
  const std::string server =
      play::take_option(words, "--server").value_or(play::own_directory() + "/conclaved");
  if (!words.empty()) return play::print_usage(kUsage, words[0]);
  forget_server_settings();
  auto directory = play::TemporaryDirectory::make();
  if (!directory) {
    std::cerr << "tour: " << directory.error().message << "\n";
    return 1;
  }
  return tour::Director(server, std::move(*directory)).perform();
}
