#include <iostream>
#include <string>
#include <vector>

#include <unistd.h>

#include "conclave/api_gateway/gateway_director.h"
#include "conclave/api_gateway/roles.h"
#include "conclave/play/director.h"

namespace {

constexpr char kUsage[] =
    "usage: api_gateway [--server PATH] [--nginx PATH]\n"
    "\n"
    "Starts a store of three members, twelve backends of a service and two nginx before them on\n"
    "this machine, and a gRPC client that finds them by xDS. While requests flow, backends are\n"
    "replaced and killed, and so is the leader of the store. At the end it says what became of\n"
    "each request.\n"
    "Takes about half a minute and leaves nothing behind.\n"
    "\n"
    "  --server PATH  the store: conclaved or etcd (default: conclaved beside this program)\n"
    "  --nginx PATH   the gateways (default: an installed nginx, or the one that `make demo`\n"
    "                 has unpacked)\n"
    "\n"
    "Exit status: 0 all went well; 1 a step did not come about, or a request was lost, or\n"
    "standard output cannot be written; 2 usage.\n";

}  // namespace

int main(int argc, char** argv) {
  std::vector<std::string> words(argv + 1, argv + argc);
  if (!play::output_is_open()) return 1;
  // Roles in which the director starts this program.
  if (words.size() == 3 && words[0] == "backend") {
    return api_gateway::run_backend(words[1], words[2]);
  }
  if (words.size() == 3 && words[0] == "load") return api_gateway::run_load(words[1], words[2]);
  if (words.size() == 1 && words[0] == "grpc-client") return api_gateway::run_grpc_client();

  const auto server = play::take_option(words, "--server");
  const auto nginx = play::take_option(words, "--nginx");
  if (!words.empty()) return play::print_usage(kUsage, words[0]);
  const std::string program = nginx.value_or(api_gateway::default_nginx());
  if (::access(program.c_str(), X_OK) != 0) {
    std::cerr << "api_gateway: there is no " << program << "; --nginx names another\n";
    return 1;
  }
  return api_gateway::run_director(server.value_or(play::own_directory() + "/conclaved"), program);
}
