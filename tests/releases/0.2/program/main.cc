// Includes every public header that release 0.2 added, and uses each once on a server of its own.
// Options are given by name and by position, so a new field has to come after those of 0.2.

#include <chrono>
#include <cstdio>
#include <future>
#include <optional>
#include <shared_mutex>
#include <stdexcept>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include <boost/asio/bind_executor.hpp>
#include <boost/asio/io_context.hpp>
#include <conclave/client/client.h>
#include <conclave/client/executor.h>
#include <conclave/election/candidate.h>
#include <conclave/embedded/server.h>
#include <conclave/lock/detached_lock.h>
#include <conclave/lock/lock_list.h>
#include <conclave/lock/multi_mutex.h>
#include <conclave/lock/mutex.h>
#include <conclave/lock/shared_mutex.h>
#include <conclave/registry/host_override.h>
#include <conclave/registry/registry.h>
#include <conclave/rollout/plan.h>
#include <conclave/rollout/rollout.h>
#include <conclave/rollout/rollout_state.h>
#include <conclave/session/asio.h>
#include <conclave/session/handler.h>

namespace {

using namespace conclave;
using namespace std::chrono_literals;

void expect(bool holds, const char* what) {
  if (!holds) throw std::runtime_error(what);
}

void expect(const Result<void>& done) {
  if (!done) throw std::runtime_error(done.error().message);
}

void use_shared_mutex(Session& session) {
  SharedMutex mutex(session, "schema");
  ReadWriteLock writer = mutex.acquire().value();
  expect(writer.downgrade());
  expect(writer.shared(), "a writer becomes a reader");
  {
    const std::shared_lock reader(mutex);
    expect(mutex.held().fence().revision > writer.fence().revision, "a second reader joins it");
  }
  expect(writer.release());
}

void use_multi_mutex(Client& client, Session& session) {
  MultiMutex mutex(session, {"orders", "cache"}, MultiMutexOptions{"label", false});
  MultiLock lock = mutex.try_acquire().value();
  expect(lock.guards().size() == 2, "each lock has a guard");
  const LockList list = list_locks(client).value();
  expect(list.queues.size() == 2 && list.queues[0].kind == QueueKind::lock, "both are listed");
  expect(lock.release());
}

void use_detached_lock(Client& client, Session& session) {
  const DetachedLock lock =
      DetachedLock::acquire(session, "deploy", DetachOptions{60s, "label", false, {"db"}}).value();
  expect(DetachedLock::renew(client, "deploy", lock.token).value() >= lock.valid_until,
         "a token renews");
  expect(DetachedLock::downgrade(client, "deploy", lock.token));
  expect(DetachedLock::release(client, "deploy", lock.token));
}

void use_waits_without_a_thread(Session& session) {
  MultiMutex mutex(session, {"queue"});
  std::promise<Result<MultiLock>> granted;
  const Handler<MultiLock> done = [&](Result<MultiLock> lock) {
    granted.set_value(std::move(lock));
  };
  mutex.async_acquire(AsyncOptions{std::stop_token(), std::nullopt}, done);
  expect(granted.get_future().get().value().release());

  boost::asio::io_context context;
  std::optional<Result<MultiLock>> outcome;
  async_acquire(mutex, boost::asio::bind_executor(context, [&](Result<MultiLock> lock) {
                  outcome.emplace(std::move(lock));
                }));
  context.run();
  expect(outcome && outcome->has_value(), "Asio's handler gets the lock");
}

void use_candidate(Client& client) {
  std::promise<void> promoted;
  bool is_demoted = false;
  const auto on_leader = [&](const Leadership&, const std::stop_token&) -> Result<void> {
    promoted.set_value();
    return {};
  };
  const auto on_demote = [&]() -> Result<void> {
    is_demoted = true;
    return {};
  };
  const CandidateOptions options{
      {.ttl = 60s},       10, false, true, on_leader, on_demote, [](const Leader&) {},
      [](const Error&) {}};
  Candidate candidate = Candidate::start(client, "db", "10.0.0.7:5432", options).value();
  promoted.get_future().get();
  expect(Election::status(client, "db").value().candidates.at(0).priority == 10, "it is listed");
  candidate.set_priority(11);
  candidate.set_healthy(true);
  expect(candidate.close());
  expect(is_demoted && !candidate.leads(), "closing demotes it");
}

void use_host_override(Client& client) {
  expect(client.put("+svc/web/one/instance", "address=10.0.0.7:80\n").has_value(), "it is there");
  expect(machine_of({.address = "10.0.0.7:80"}) == "10.0.0.7", "an instance has a machine");
  const std::vector<InstanceName> one{InstanceName{"web", "one"}};
  expect(decide_host(client, "10.0.0.7", {InstanceStatus::draining}).value() == one, "it drains");
  expect(undecide_host(client, "10.0.0.7").value() == one, "it comes back");
}

void use_rollout(Client& client) {
  const Rollout rollout(client, "upgrades");
  const RolloutPlan plan{"v1", 2, Share{1}, std::nullopt, {}, {"web-1"}, 0ms, 1, 1h, false, {}, {}};
  expect(rollout.order(RolloutOrder{RolloutOrder::Kind::start, "", "", plan, false, 0}));
  expect(rollout.terms().value().plan == plan, "the plan is stored");
  expect(
      rollout.try_acquire({.id = "web-2"}).value().refusal.reason == RolloutReason::canaries_first,
      "the canary goes first");
  const RolloutRequest request{"web-1", "rack-1", "machine", false, 10s};
  const RolloutWait wait{std::stop_token(), std::nullopt, [](const RolloutRefusal&) {},
                         [](const std::string&) {}};
  const RolloutPermit admitted = rollout.acquire(request, wait).value().permit.value();
  const RolloutPermit permit = RolloutPermit::restore(admitted.saved).value();
  expect(permit.version == "v1", "a permit can be saved");
  expect(rollout.confirm(permit));
  expect(rollout.finish(permit, RolloutResult{RolloutResult::Kind::success, ""}));
  expect(rollout.order({.kind = RolloutOrder::Kind::skip, .host = "web-2"}));
  const RolloutState state = rollout.status().value();
  expect(state.done == 1 && name_of(state.outcome) == "succeeded", "the rollout ends");
  expect(Rollout::names(client).value().size() == 1, "it is listed");
}

}  // namespace

int main(int argc, char** argv) try {
  if (argc != 2) return std::puts("usage: program DATA_DIR"), 2;
  const EmbeddedServer server = EmbeddedServer::start({"embedded", argv[1]}).value();
  Client client = Client::connect(ClientOptions{server.endpoints(), 60s, 60s}).value();
  Session session = Session::open(client, {.ttl = 60s}).value();
  use_shared_mutex(session);
  use_multi_mutex(client, session);
  use_detached_lock(client, session);
  use_waits_without_a_thread(session);
  use_candidate(client);
  use_host_override(client);
  use_rollout(client);
  expect(session.close());
  return 0;
} catch (const std::exception& failure) {
  std::printf("failed: %s\n", failure.what());
  return 1;
}
