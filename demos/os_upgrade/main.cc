#include <iostream>
#include <string>
#include <vector>

#include "conclave/os_upgrade/roles.h"
#include "conclave/play/director.h"

namespace {

constexpr char kUsage[] =
    "usage: os_upgrade [--server PATH] [--rogue]\n"
    "\n"
    "Starts a store and 60 hosts on this machine and upgrades them: 6 at once, and one in\n"
    "each rack, in waves. A bad release stops at the canary, the window closes, hosts lose\n"
    "power, and the store's own history shows whether a limit was ever exceeded.\n"
    "Takes less than a minute and leaves nothing behind.\n"
    "\n"
    "  --server PATH  the store: conclaved or etcd (default: conclaved beside this\n"
    "                 program)\n"
    "  --rogue        one host ignores the limits, to see that this does not pass\n"
    "\n"
    "Exit status: 0 all went well; 1 a step did not come about, or a promise was broken,\n"
    "or standard output cannot be written; 2 usage.\n";

}  // namespace

int main(int argc, char** argv) {
  std::vector<std::string> words(argv + 1, argv + argc);
  if (!play::output_is_open()) return 1;
  // Roles in which the director starts this program.
  const std::string role = words.empty() ? "" : words[0];
  if (role == "host" && words.size() == 4) {
    return os_upgrade::run_host(words[1], words[2], words[3]);
  }
  if (role == "rogue" && words.size() == 4) {
    return os_upgrade::run_rogue(words[1], words[2], words[3]);
  }
  if (role == "operator" && words.size() == 3) return os_upgrade::run_operator(words[1], words[2]);
  if (role == "witness" && words.size() == 2) return os_upgrade::run_witness(words[1]);

  const bool rogue = std::erase(words, "--rogue") > 0;
  if (words.empty()) return os_upgrade::run_director(play::own_directory() + "/conclaved", rogue);
  if (words[0] == "--server" && words.size() == 2) return os_upgrade::run_director(words[1], rogue);
  const bool asked = words[0] == "--help" || words[0] == "-h";
  (asked ? std::cout : std::cerr) << kUsage;
  return asked ? 0 : 2;
}
