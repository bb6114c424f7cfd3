// Uses the declarations that release 0.5 added, on a server of its own.

#include <chrono>
#include <cstdio>
#include <stdexcept>
#include <stop_token>
#include <string>
#include <thread>

#include <conclave/client/client.h>
#include <conclave/embedded/server.h>
#include <conclave/once/once.h>
#include <conclave/registry/registry.h>
#include <conclave/rollout/rollout.h>
#include <conclave/semaphore/semaphore.h>

namespace {

using namespace conclave;
using namespace std::chrono_literals;

void expect(bool holds, const char* what) {
  if (!holds) throw std::runtime_error(what);
}

void expect(const Result<void>& done) {
  if (!done) throw std::runtime_error(done.error().message);
}

void use_semaphores(Client& client, Session& session) {
  const SemaphoreLimit one{.total = {.value = 1}};
  const SemaphoreLimit two{.total = {.value = 2}};
  Semaphore first(session, "backups", {.initial_limit = one});
  Permit permit = first.try_acquire_for(60s).value();
  Semaphore second(session, "backups", {.initial_limit = two});
  expect(second.try_acquire_until(BootClock::now(), std::stop_token()).error().code ==
             Errc::would_block,
         "the first limit counts");
  expect(Semaphore::remove(client, "backups").error().code == Errc::refused, "it is in use");
  expect(permit.release());
  expect(Semaphore::remove(client, "backups"));

  Semaphore order(session, "order-7", {.limit = one, .transient = true});
  expect(order.acquire().value().release());
  expect(Semaphore::remove(client, "order-7").error().code == Errc::not_found, "nothing stays");
}

void use_job(Client& client, Session& session) {
  Once report(session, "report", {.every = 1h});
  expect(report.begin().value().run.value().finish(0, 60s));
  expect(Once::list(client).value().jobs.at(0).runs.at(0).every_ms == 3'600'000, "it has a period");
  expect(Once::retire(client, "report"));
  expect(Once::list(client).value().jobs.empty(), "the job is forgotten");
}

void use_shared_port(Client& client) {
  const Instance web{.service = "web", .id = "one", .address = "127.0.0.1:80"};
  Registry earlier = Registry::open(client, {.session = {.ttl = 60s}}).value();
  Registration staying = earlier.announce(web).value();
  expect(staying.wait());
  Registry later = Registry::open(client, {.session = {.ttl = 60s}}).value();
  Registration leaving = later.announce(web).value();
  expect(leaving.wait());
  leaving.step_aside();
  for (const Instant deadline = BootClock::now() + 60s;
       leaving.state() != RegistrationState::replaced; std::this_thread::sleep_for(10ms)) {
    expect(BootClock::now() < deadline, "the other worker takes over");
  }
}

void use_rollout(Client& client) {
  const Rollout rollout(client, "reboots");
  expect(rollout.order({.kind = RolloutOrder::Kind::start, .plan = {.ignore_groups = true}}));
  expect(rollout.terms().value().plan.ignore_groups, "the plan is stored");
  const RolloutAdmission admission =
      rollout.try_acquire({.id = "web-1", .drain_host = "127.0.0.1", .drain_aliases = {"web-1"}})
          .value();
  expect(admission.permit && !admission.is_due, "the host is admitted");
  const RolloutState state = rollout.status().value();
  const RolloutHost& host = state.hosts.at(0);
  expect(host.activity.empty() && host.activity_since_ms == 0 && host.postponed_since_ms == 0,
         "it has said nothing");
  expect(state.successes.empty(), "nobody has succeeded");
  expect(rollout.order({.kind = RolloutOrder::Kind::retire, .host = "web-1"}));
  expect(rollout.try_acquire({.id = "web-2"}).value().permit.has_value(), "its permit is free");

  const RolloutState::Success success{"web-1", 7};
  expect(success.host == "web-1" && success.ended_ms == 7, "a success has a host and a time");
  for (const RolloutReason reason : {RolloutReason::group_busy, RolloutReason::group_short}) {
    expect(!RolloutRefusal{reason}.is_final(), "a host can wait for its group");
  }
}

}  // namespace

int main(int argc, char** argv) try {
  if (argc != 2) return std::puts("usage: program DATA_DIR"), 2;
  const EmbeddedServer server = EmbeddedServer::start({"embedded", argv[1]}).value();
  Client client = Client::connect({.endpoints = server.endpoints(),
                                   .request_timeout = 60s,
                                   .on_warning = [](const std::string&) {}})
                      .value();
  Session session = Session::open(client, {.ttl = 60s}).value();
  use_semaphores(client, session);
  use_job(client, session);
  use_shared_port(client);
  use_rollout(client);
  return 0;
} catch (const std::exception& failure) {
  std::printf("failed: %s\n", failure.what());
  return 1;
}
