// Uses the declarations that release 0.6 added, on a server of its own.

#include <atomic>
#include <chrono>
#include <cstdio>
#include <optional>
#include <stdexcept>
#include <string>
#include <thread>

#include <conclave/client/client.h>
#include <conclave/client/environment.h>
#include <conclave/election/election.h>
#include <conclave/embedded/server.h>
#include <conclave/lock/mutex.h>
#include <conclave/registry/balancer.h>
#include <conclave/registry/directory.h>
#include <conclave/registry/registry.h>
#include <conclave/rollout/rollout.h>
#include <conclave/store/monitor.h>

namespace {

using namespace conclave;
using namespace std::chrono_literals;

std::atomic<int> opened_sessions = 0;

void expect(bool holds, const char* what) {
  if (!holds) throw std::runtime_error(what);
}

Client connect_by_variables(const std::string& endpoint) {
  ClientOptions options =
      client_options_from_environment([&](const std::string& name) -> std::optional<std::string> {
        if (name == "CONCLAVE_ENDPOINTS") return endpoint;
        if (name == "CONCLAVE_COMMAND_TIMEOUT") return "60s";
        return std::nullopt;
      }).value();
  expect(options.request_timeout == 60s, "the variables are read");
  options.on_event = [](const ClientEvent& event) {
    if (event.kind == ClientEvent::Kind::session_opened && event.lease != 0) ++opened_sessions;
  };
  return Client::connect(options).value();
}

void use_lasting_session(Client& client) {
  Session session =
      Session::open(client, {.ttl = 6s, .open_timeout = 60s, .lasting = true}).value();
  Mutex mutex(session, "deploy");
  expect(mutex.acquire().value().release().has_value(), "the lock is released");
  expect(client.revoke(session.lease()).has_value(), "the lease is revoked");
  for (const Instant deadline = BootClock::now() + 60s; opened_sessions < 2 || !mutex.acquire();
       std::this_thread::sleep_for(10ms)) {
    expect(BootClock::now() < deadline, "the session takes a new lease");
  }
  const ClientCounters counters = client.counters();
  expect(counters.acquisitions == 2 && counters.lost_sessions >= 1, "the counters say so");
  expect(counters.calls > counters.failed_calls && counters.time_holding > 0s, "and count calls");
}

void use_lookup_and_balancer(Client& client) {
  Registry registry = Registry::open(client, {.session = {.ttl = 60s}}).value();
  Registration one =
      registry.announce({.service = "web", .id = "1", .address = "127.0.0.1:81"}).value();
  Registration two =
      registry.announce({.service = "web", .id = "2", .address = "127.0.0.1:82"}).value();
  expect(one.wait() && two.wait(), "both are registered");
  const auto web =
      look_up_service(client, {.service = "web", .timeout = 60s}).value()->service("web");
  expect(web->available().size() == 2, "both are found");

  Balancer balancer({.avoid_for = 1h});
  const Instant now = BootClock::now();
  const Instance failed = *balancer.pick_at(now, web);
  balancer.report_failure(failed, now);
  for (int i = 0; i < 20; ++i) {
    expect(balancer.pick_at(now + 1min, web)->address != failed.address, "one is avoided");
  }
}

void use_election(Client& client) {
  const Result<GoneAlone> gone = Election::go_alone(client, "db", GoAloneOptions{.force = true});
  expect(gone.error().code == Errc::not_found, "nobody leads");
  const ElectionStatus status = Election::status(client, "db").value();
  expect(!status.is_alone && !status.unreplicated_on && !status.acknowledgers, "it is empty");
  const CandidateStatus candidate;
  expect(!candidate.is_position_stale && candidate.replay_lag == 0, "a candidate is current");
}

void use_rollout(Client& client) {
  const Rollout rollout(client, "reboots");
  expect(rollout.order({.kind = RolloutOrder::Kind::start}).has_value(), "the plan starts");
  const RolloutRequest request{.id = "web-1", .fingerprint = "", .drain_names = {}};
  expect(rollout.try_acquire(request).value().permit.has_value(), "the host is admitted");
  const RolloutHost host = rollout.status().value().hosts.at(0);
  expect(!host.is_reason_current && host.silent_since_ms == 0, "it neither waits nor is silent");
}

}  // namespace

int main(int argc, char** argv) try {
  if (argc != 2) return std::puts("usage: program DATA_DIR"), 2;
  const EmbeddedServer server = EmbeddedServer::start({"embedded", argv[1]}).value();
  Client client = connect_by_variables(server.endpoints().at(0));
  use_lasting_session(client);
  use_lookup_and_balancer(client);
  use_election(client);
  use_rollout(client);
  return 0;
} catch (const std::exception& failure) {
  std::printf("failed: %s\n", failure.what());
  return 1;
}
