#include <chrono>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "conclave/api_gateway/grpc.h"
#include "conclave/api_gateway/http.h"
#include "conclave/api_gateway/roles.h"
#include "conclave/base/clock.h"
#include "conclave/base/stop.h"
#include "conclave/client/client.h"
#include "conclave/play/lines.h"
#include "conclave/play/report.h"
#include "conclave/registry/registry.h"

// A backend registers once it can serve. It shuts down in three steps: it sets its status to
// draining, keeps serving while the gateways reload, and finishes the requests in flight.

namespace api_gateway {
namespace {

using namespace std::chrono_literals;
using conclave::BootClock;
using conclave::Client;
using conclave::Error;
using conclave::InstanceStatus;
using conclave::Registration;
using conclave::Registry;
using conclave::Result;

// Long enough for the gateways to load their new configurations.
constexpr auto kDrain = 1500ms;

int give_up(const Error& error) {
  play::report("error", error.message);
  return 1;
}

}  // namespace

int run_backend(const std::string& name, const std::string& endpoints) {
  const std::stop_token stop = conclave::stop_on_signals();
  const Result<GrpcServer> grpc_server = GrpcServer::listen();
  if (!grpc_server) return give_up(grpc_server.error());
  Result<HttpServer> server = HttpServer::listen();
  if (!server) return give_up(server.error());
  const std::jthread serving([&] {
    server->serve([&] {
      std::this_thread::sleep_for(20ms);  // stands for the real work
      return name;
    });
  });
  const auto end = [&](int status) {
    server->stop();
    return status;
  };

  Result<Client> client = Client::connect({.endpoints = play::split(endpoints, ',')});
  if (!client) return end(give_up(client.error()));
  // If this process dies, it is gone from the registry after the TTL.
  Result<Registry> registry = Registry::open(*client, {.session = {.ttl = 2s}});
  if (!registry) return end(give_up(registry.error()));
  std::vector<Registration> registrations;
  registrations.reserve(2);
  for (const auto& [service, address] :
       {std::pair(kService, server->address()), std::pair(kGrpcService, grpc_server->address)}) {
    Result<Registration> one =
        registry->announce({.service = service, .id = name, .address = address});
    if (!one) return end(give_up(one.error()));
    if (const auto known = one->wait(); !known) return end(give_up(known.error()));
    registrations.push_back(*std::move(one));
  }
  play::report("serves", server->address(), grpc_server->address);

  conclave::sleep_for(std::chrono::hours::max(), stop);
  play::report("drains");
  for (Registration& one : registrations) {
    static_cast<void>(one.set_status(InstanceStatus::draining));
  }
  // Waits until the store has the new status, but for 5 s at most: the store may be unreachable.
  const conclave::Instant deadline = BootClock::now() + 5s;
  for (Registration& one : registrations) static_cast<void>(one.wait({}, deadline));
  std::this_thread::sleep_for(kDrain);
  return end(0);
}

}  // namespace api_gateway
