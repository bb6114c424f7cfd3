// Spreads requests over the instances of the service "web", which service.cc registers.

#include <chrono>
#include <cstdlib>
#include <iostream>
#include <string>
#include <thread>

#include <conclave/client/client.h>
#include <conclave/registry/balancer.h>
#include <conclave/registry/directory.h>

conclave::Result<void> send_requests(const std::string& endpoint, long count) {
  auto client = conclave::Client::connect({.endpoints = {endpoint}});
  if (!client) return client.error();
  // A directory follows the service in the background, so a pick does not ask the cluster.
  auto directory = conclave::Directory::open(*client, {.service = "web"});
  if (!directory) return directory.error();

  conclave::Balancer balancer({.policy = conclave::BalancePolicy::round_robin});
  for (long request = 1; request <= count; ++request) {
    const conclave::Pick backend = balancer.pick(directory->view()->service("web"));
    if (!backend) return conclave::Error{conclave::Errc::not_found, "no instance of web is up"};
    std::cout << "request " << request << " goes to " << backend->address << "\n";
    // This stands for the request.
    std::this_thread::sleep_for(std::chrono::milliseconds(500));
  }
  return {};
}

int main(int argc, char** argv) {
  const long count = argc == 3 ? std::strtol(argv[2], nullptr, 10) : 4;
  if (argc < 2 || argc > 3 || count < 1) {
    std::cerr << "usage: service_client ENDPOINT [COUNT]\n";
    return 2;
  }
  std::cout << std::unitbuf;
  const auto done = send_requests(argv[1], count);
  if (!done) std::cerr << done.error().message << "\n";
  return done ? 0 : 1;
}
