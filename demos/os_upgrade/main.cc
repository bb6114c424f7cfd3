#include <iostream>
#include <string>
#include <vector>

#include <unistd.h>

#include "conclave/api_gateway/gateway_director.h"
#include "conclave/api_gateway/roles.h"
#include "conclave/os_upgrade/roles.h"
#include "conclave/play/director.h"

namespace {

constexpr char kUsage[] =
    "usage: os_upgrade [--server PATH] [--nginx PATH] [--no-drain] [--rogue]\n"
    "\n"
    "Starts a store, nine hosts and nginx on this machine. While requests flow, a\n"
    "rollout drains, upgrades and reboots every host. A bad release stops at the\n"
    "canary, and one host dies by itself. The demo then says whether the upgrade lost\n"
    "a request, left too few hosts in service, or exceeded a limit.\n"
    "Takes about a minute and leaves nothing behind.\n"
    "\n"
    "  --server PATH  the store: conclaved or etcd (default: conclaved beside this\n"
    "                 program)\n"
    "  --nginx PATH   the gateway (default: the nginx that `make demo` has unpacked,\n"
    "                 or an installed one; without either, no requests are sent)\n"
    "  --no-drain     use --drain=false and no --keep-up, to see requests fail\n"
    "  --rogue        one host ignores the limits, to see that this does not pass\n"
    "\n"
    "Exit status: 0 all went well; 1 a step did not come about, or a promise was\n"
    "broken, or standard output cannot be written; 2 usage.\n";

}  // namespace

int main(int argc, char** argv) {
  std::vector<std::string> words(argv + 1, argv + argc);
  if (!play::output_is_open()) return 1;
  // Roles in which the director starts this program.
  const std::string role = words.empty() ? "" : words[0];
  if (role == "serve" && words.size() == 2) return os_upgrade::run_web_server(words[1]);
  if (role == "check" && words.size() == 2) return os_upgrade::run_health_check(words[1]);
  if (role == "load" && words.size() == 3) return api_gateway::run_load(words[1], words[2]);
  if (role == "witness" && words.size() == 2) return os_upgrade::run_witness(words[1]);

  const auto server = play::take_option(words, "--server");
  const auto nginx = play::take_option(words, "--nginx");
  os_upgrade::Options options{.server = server.value_or(play::own_directory() + "/conclaved"),
                              .nginx = nginx.value_or(api_gateway::default_nginx()),
                              .rogue = std::erase(words, "--rogue") > 0,
                              .drains = std::erase(words, "--no-drain") == 0};
  if (!words.empty()) return play::print_usage(kUsage, words[0]);
  if (::access(options.nginx.c_str(), X_OK) != 0) {
    if (nginx) {
      std::cerr << "os_upgrade: there is no " << options.nginx << "; --nginx names another\n";
      return 1;
    }
    options.nginx.clear();
  }
  return os_upgrade::run_director(options);
}
