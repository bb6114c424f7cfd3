// Includes every public header of release 0.1, and uses each recipe once on a server of its own.
// Options are given by name and by position, so a new field has to come after those of 0.1.

#include <chrono>
#include <cstdio>
#include <mutex>
#include <stdexcept>
#include <string>
#include <vector>

#include <conclave/base/bytes.h>
#include <conclave/base/check.h>
#include <conclave/base/clock.h>
#include <conclave/base/error.h>
#include <conclave/base/random.h>
#include <conclave/base/result.h>
#include <conclave/client/call_kind.h>
#include <conclave/client/client.h>
#include <conclave/client/raw.h>
#include <conclave/client/tls_options.h>
#include <conclave/client/txn.h>
#include <conclave/election/election.h>
#include <conclave/embedded/server.h>
#include <conclave/lock/mutex.h>
#include <conclave/once/job.h>
#include <conclave/once/once.h>
#include <conclave/registry/balancer.h>
#include <conclave/registry/directory.h>
#include <conclave/registry/directory_view.h>
#include <conclave/registry/health_count.h>
#include <conclave/registry/instance.h>
#include <conclave/registry/other_forms.h>
#include <conclave/registry/registration.h>
#include <conclave/registry/registry.h>
#include <conclave/semaphore/limit.h>
#include <conclave/semaphore/permit.h>
#include <conclave/semaphore/semaphore.h>
#include <conclave/semaphore/semaphore_state.h>
#include <conclave/session/fence.h>
#include <conclave/session/holding.h>
#include <conclave/session/queue.h>
#include <conclave/session/session.h>
#include <conclave/shards/shard_member.h>
#include <conclave/store/executor.h>
#include <conclave/store/store.h>
#include <conclave/store/types.h>

namespace {

using namespace conclave;
using namespace std::chrono_literals;

void expect(bool holds, const char* what) {
  if (!holds) throw std::runtime_error(what);
}

void expect(const Result<void>& done) {
  if (!done) throw std::runtime_error(done.error().message);
}

void use_keys(Client& client) {
  const Grant lease = client.grant(60s).value();
  const std::int64_t revision = client.put(Put{"key", "1", lease.id}).value().revision;
  Watcher watcher = client.watch(Watch{.key = "key", .start_revision = revision});
  const Txn swap{{value_is("key", "1"), exists("key"), absent("other")}, {Put{"other", "2"}}, {}};
  expect(client.txn(swap).value().succeeded, "a transaction's compares hold");
  expect(client.get("other").value().kvs.at(0).value == "2", "a transaction writes");
  WatchNotice notice = watcher.next().value();
  while (notice.kind != WatchNotice::Kind::events) notice = watcher.next().value();
  expect(notice.events.at(0).kv.value == "1", "a watcher gets the put");
  expect(client.lease_info(lease.id, true).value().keys.size() == 1, "the lease has its key");
  expect(client.revoke(lease.id));
  expect(client.erase("key").value().deleted == 0, "the key goes with its lease");
  const auto status =
      RawClient(client).call("/etcdserverpb.Maintenance/Status", "", CallKind::read);
  expect(!status.value().empty(), "a raw call is answered");
}

void use_lock(Client& client, Session& session) {
  Mutex mutex(session, "deploy", MutexOptions{"label"});
  Lock lock = mutex.acquire(AcquireOptions{.status_interval = 1s}).value();
  const Holding& holding = lock;
  expect(holding.valid() && !holding.lost().stop_requested(), "a lock is valid");
  expect(lock.txn().then(Put{.key = "deployed", .value = "7"}).commit().has_value(), "it writes");
  const QueueState queue = Mutex::list(client, "deploy").value();
  expect(queue.contenders.at(0).fence == lock.fence(), "the holder is listed");
  expect(mutex.try_acquire().error().code == Errc::would_block, "it is taken");
  expect(lock.release());
  const std::lock_guard guard(mutex);
  expect(mutex.fence().revision > queue.revision, "fences grow");
}

void use_election(Client& client, Session& session) {
  Leadership leadership = Election(session, "master").campaign("a").value();
  expect(leadership.proclaim("b"));
  const auto leader = Election::leader(client, "master").value();
  expect(leader && leader->value == "b", "the leader is named");
  expect(Election::observe(client, "master").next().value().leader == leader, "and observed");
  expect(leadership.resign());
}

void use_semaphore(Client& client, Session& session) {
  const SemaphoreLimit limit{Share{50, true}, Share{2}, 6, 2};
  Semaphore semaphore(session, "upgrades", {limit, "label"});
  Permit permit = semaphore.acquire(PermitOptions{2, "rack", "host", true, 1h, {}, {}}).value();
  expect(permit.save_checkpoint("half"));
  expect(permit.checkpoint().value() == "half" && !permit.taken_up(), "a checkpoint is kept");
  expect(Semaphore::freeze(client, "upgrades", "why"));
  const SemaphoreState state = Semaphore::status(client, "upgrades").value();
  expect(state.limit == limit && state.used() == 2 && state.frozen_reason == "why", "its status");
  expect(Semaphore::unfreeze(client, "upgrades"));
  expect(permit.release());
}

void use_once(Client& client, Session& session) {
  Once once(session, "report", OnceOptions{1h, 3, false, "label"});
  TickAnswer answer = once.begin().value();
  if (!answer.run) throw std::runtime_error("a first run is due");
  expect(answer.run->finish(0));
  expect(once.begin().value().state == TickState::done, "it runs once");
  const JobRun run = Once::list(client).value().jobs.at(0).runs.at(0);
  expect(run.state == JobRun::State::succeeded, "the run is listed");
}

void use_registry(Client& client) {
  Registry registry = Registry::open(client, {SessionOptions{60s}, OtherForms{"go"}}).value();
  const Instance instance{"web", "one", "127.0.0.1:80", InstanceStatus::up, 7, "rack", "1", {}};
  Registration registration = registry.announce(instance).value();
  expect(registration.wait());
  const Directory directory =
      Directory::open(client, DirectoryOptions{"web", {}, 60s, 10ms, 50, 3, 60s}).value();
  Balancer balancer(BalancerOptions{BalancePolicy::round_robin});
  const Pick pick = balancer.pick(DirectoryReader(directory).view()->service("web"));
  expect(pick && *pick == instance, "an instance is found");
  expect(Registry::decide(client, "web", "one", {InstanceStatus::down, 1, "why"}).value(),
         "it is overridden");
  expect(HealthCount(1, 3).add(true), "one check makes it healthy");
  expect(registration.withdraw());
}

void use_shards(Session& session) {
  ShardMember member = ShardMember::join(session, "work", ShardOptions{4, "me", 0ms}).value();
  std::vector<OwnedShard> owned;
  while (owned.size() < 4) owned = member.next(owned).value();
  expect(member.txn(owned[0]).then(Put{"done", "0"}).commit().has_value(), "an owner writes");
  expect(member.leave());
}

}  // namespace

int main(int argc, char** argv) try {
  if (argc != 2) return std::puts("usage: program DATA_DIR"), 2;
  const EmbeddedServer server = EmbeddedServer::start({"embedded", argv[1]}).value();
  Client client =
      Client::connect(ClientOptions{server.endpoints(), 60s, 60s, TlsOptions{}, "", ""}).value();
  Session session = Session::open(client.store(), {.ttl = 60s}).value();
  use_keys(client);
  use_lock(client, session);
  use_election(client, session);
  use_semaphore(client, session);
  use_once(client, session);
  use_registry(client);
  use_shards(session);
  expect(session.close());
  return 0;
} catch (const std::exception& failure) {
  std::printf("failed: %s\n", failure.what());
  return 1;
}
