// Registers an instance of the service "web" until you press Enter. service_client.cc finds it.

#include <iostream>
#include <string>

#include <conclave/client/client.h>
#include <conclave/registry/registry.h>

conclave::Result<void> serve(const std::string& endpoint, const std::string& address) {
  auto client = conclave::Client::connect({.endpoints = {endpoint}});
  if (!client) return client.error();
  // A registry keeps a session of its own, and registers its instances again after an outage.
  auto registry = conclave::Registry::open(*client);
  if (!registry) return registry.error();

  // A real service listens on its address before it announces it.
  auto web = registry->announce({.service = "web", .id = address, .address = address});
  if (!web) return web.error();
  if (auto stored = web->wait(); !stored) return stored;
  std::cout << address << " is registered\n";
  std::cin.get();
  // If this process dies instead, the instance goes when the session expires.
  return web->withdraw();
}

int main(int argc, char** argv) {
  if (argc != 3) {
    std::cerr << "usage: service ENDPOINT ADDRESS\n";
    return 2;
  }
  std::cout << std::unitbuf;
  const auto done = serve(argv[1], argv[2]);
  if (!done) std::cerr << done.error().message << "\n";
  return done ? 0 : 1;
}
