// A program with a server of its own: runs each program that it is given with the server's
// endpoint, and looks whether it has written what the manual's example writes.

#include <cstdio>
#include <cstdlib>
#include <string>

#include <conclave/client/client.h>
#include <conclave/embedded/server.h>

int main(int argc, char** argv) {
  using namespace conclave;
  if (argc < 3) return std::puts("usage: embedder DATA_DIR PROGRAM..."), 2;
  auto server = EmbeddedServer::start({.data_dir = argv[1]});
  if (!server) return std::printf("server: %s\n", server.error().message.c_str()), 1;
  auto client = Client::connect({.endpoints = server->endpoints()});
  if (!client) return std::printf("client: %s\n", client.error().message.c_str()), 1;
  for (int i = 2; i < argc; ++i) {
    const std::string command = std::string(argv[i]) + " " + server->endpoints().front();
    if (std::system(command.c_str()) != 0) return std::printf("failed: %s\n", command.c_str()), 1;
    const auto deployed = client->get("deployed");
    if (!deployed || deployed->kvs.size() != 1 || deployed->kvs[0].version != i - 1) {
      return std::printf("nothing was written by %s\n", command.c_str()), 1;
    }
  }
  return 0;
}
