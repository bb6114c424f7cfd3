#include <iostream>
#include <string>
#include <vector>

#include "conclave/master_slave/roles.h"
#include "conclave/play/director.h"

namespace {

constexpr char kUsage[] =
    "usage: master_slave [--server PATH]\n"
    "\n"
    "Starts a store, three masters, five slaves and a resource on this machine, kills\n"
    "the leading master, pauses the next, and shows who leads and whose writes count.\n"
    "Takes about 20 seconds and leaves nothing behind.\n"
    "\n"
    "  --server PATH  the store: conclaved or etcd (default: conclaved beside this\n"
    "                 program)\n"
    "\n"
    "Exit status: 0 all went well; 1 a step did not come about, or two masters both\n"
    "got a write through, or standard output cannot be written; 2 usage.\n";

}  // namespace

int main(int argc, char** argv) {
  const std::vector<std::string> words(argv + 1, argv + argc);
  const std::string verb = words.empty() ? "" : words[0];
  if (!play::output_is_open()) return 1;
  if (words.empty()) return master_slave::run_director(play::own_directory() + "/conclaved");
  if (verb == "--server" && words.size() == 2) return master_slave::run_director(words[1]);
  // Roles in which the director starts this program.
  if (verb == "master" && words.size() == 4) {
    return master_slave::run_master(words[1], words[2], words[3]);
  }
  if (verb == "slave" && words.size() == 2) return master_slave::run_slave(words[1]);
  if (verb == "resource" && words.size() == 1) return master_slave::run_resource();
  return play::print_usage(kUsage, verb);
}
