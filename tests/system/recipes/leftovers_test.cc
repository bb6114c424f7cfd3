// A program that runs for months must leave nothing behind, and must log only what is wrong.

#include <atomic>
#include <cstdlib>
#include <functional>
#include <map>
#include <mutex>
#include <thread>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "conclave/base/retry.h"
#include "conclave/cache/key_cache.h"
#include "conclave/election/leader_cache.h"
#include "conclave/lock/detached_lock.h"
#include "conclave/rollout/rollout.h"
#include "conclave/tasks/task_queue.h"
#include "conclave/tasks/task_worker.h"

#include "tests/support/http_connection.h"
#include "tests/support/test_namespace.h"
#include "tests/system/recipes/handles.h"
#include "tests/system/recipes/tcp_balancer.h"

namespace conclave {
namespace {

using namespace std::chrono_literals;
using test::wait_until;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

class LeftoversTest : public ::testing::Test {
 protected:
  void SetUp() override {
    if (test::etcd_binary(CONCLAVE_PEERS_DIR).empty()) GTEST_SKIP() << "no etcd";
  }
  void start(const std::vector<std::string>& flags = {}) {
    cluster_ = std::make_unique<test::EtcdCluster>(test::etcd_binary(CONCLAVE_PEERS_DIR), 1, flags);
    Client client = Client::connect({.endpoints = {address()}}).value();
    ASSERT_TRUE(wait_until([&] { return client.get("ready").has_value(); }));
  }
  std::string address() const { return cluster_->endpoints().front(); }
  Client connect(const std::string& endpoint, const std::string& user = "") {
    const auto log = [this](const ClientEvent& event) {
      const std::lock_guard lock(mutex_);
      events_[event.kind].push_back(event.message);
    };
    return Client::connect({.endpoints = {endpoint},
                            .request_timeout = 1min,
                            .user = user,
                            .password = user.empty() ? "" : test::kTestPassword,
                            .on_event = log})
        .value();
  }
  std::vector<std::string> events(ClientEvent::Kind kind) {
    const std::lock_guard lock(mutex_);
    return events_[kind];
  }
  double watches() const {
    const int port = std::stoi(address().substr(address().rfind(':') + 1));
    return test::metric_at(static_cast<std::uint16_t>(port), "etcd_debugging_mvcc_watcher_total");
  }

  std::unique_ptr<test::EtcdCluster> cluster_;

 private:
  std::mutex mutex_;
  std::map<ClientEvent::Kind, std::vector<std::string>> events_;
};

void use_locks(Client& client, Session& session, const std::string& name) {
  EXPECT_TRUE(Mutex(session, name + "-lock").acquire().value().release());
  EXPECT_TRUE(SharedMutex(session, name + "-shared").acquire_shared().value().release());
  EXPECT_TRUE(MultiMutex(session, {name + "-a", name + "-b"}).acquire().value().release());
  const DetachedLock lock = DetachedLock::acquire(session, name + "-token", {.ttl = 10min}).value();
  EXPECT_TRUE(DetachedLock::release(client, name + "-token", lock.token, 1min));
}

void use_elections(Client& client, Session& session, const std::string& name) {
  Leadership plain = Election(session, name + "-plain").campaign("me").value();
  EXPECT_TRUE(plain.publish("working"));
  EXPECT_TRUE(Election::observe(client, name + "-plain").next());
  EXPECT_TRUE(LeaderCache::open(client, name + "-plain"));
  EXPECT_TRUE(plain.resign(1min));
  // The destructor ends this term.
  const Leadership ranked = Election(session, name + "-ranked").stand("me").value();
  EXPECT_TRUE(ranked.publish("working"));
}

void use_permits(Client& client, Session& session, const std::string& name) {
  Semaphore semaphore(session, name, {.limit = SemaphoreLimit{.total = {1}}});
  Permit permit = semaphore.acquire({.id = "me"}).value();
  EXPECT_TRUE(permit.save_checkpoint("half"));
  EXPECT_TRUE(permit.release(1min));
  EXPECT_TRUE(Once(session, name, {.every = 1h}).begin().value().run.value().finish(0, 1min));
  const Rollout rollout(client, name);
  EXPECT_TRUE(
      rollout.order({.kind = RolloutOrder::Kind::start, .plan = {.version = "1", .fleet = 1}}));
  EXPECT_TRUE(rollout.finish(rollout.acquire({.id = "host"}).value().permit.value(), {}));
}

void use_work(Client& client, Session& session, const std::string& name) {
  EXPECT_TRUE(TaskQueue(client, name).add("id", "payload"));
  TaskWorker worker(session, name);
  EXPECT_TRUE(worker.take().value().finish());
  ShardMember member =
      ShardMember::join(session, name, {.shards = 2, .name = "me", .join_delay = 0ms}).value();
  EXPECT_TRUE(member.next({}));
  EXPECT_TRUE(member.leave(1min));
}

void use_registry(Client& client, Registry& registry, const std::string& name) {
  Registration instance = registry.announce({.service = name, .id = "1", .address = "h:1"}).value();
  EXPECT_TRUE(instance.wait());
  EXPECT_TRUE(Directory::open(client, {.service = name}));
  EXPECT_TRUE(KeyCache::open(client, {.key = name}));
  EXPECT_TRUE(instance.withdraw(1min));
}

// Counts the keys by their form: "+tasks/n7/state/timer" becomes "+tasks/n/state/timer".
std::map<std::string, int> count_keys(Client& client, bool with_lease) {
  std::map<std::string, int> counts;
  const std::string zero(1, '\0');
  GetResult all = client.get({.key = zero, .range_end = zero}).value();
  for (KeyValue& kv : all.kvs) {
    std::erase_if(kv.key, [](char letter) { return letter >= '0' && letter <= '9'; });
    if ((kv.lease != 0) == with_lease) ++counts[kv.key];
  }
  return counts;
}

TEST_F(LeftoversTest, RecipesUsedUnderAThousandNamesLeaveOnlyDocumentedKeys) {
  constexpr int kNames = 1000;
  start();
  const test::TcpBalancer relay({address()});
  Client client = connect(relay.endpoint());
  Session session = Session::open(client, test::Handles::kLong).value();
  Registry registry = Registry::open(client, {.session = test::Handles::kLong}).value();
  std::atomic<int> next = 0;
  std::vector<std::jthread> threads(8);
  for (std::jthread& thread : threads) {
    thread = std::jthread([&] {
      for (int number = next++; number < kNames; number = next++) {
        const std::string name = "n" + std::to_string(number);
        for (const auto use : {use_locks, use_elections, use_permits, use_work}) {
          use(client, session, name);
        }
        use_registry(client, registry, name);
      }
    });
  }
  threads.clear();

  const std::map<std::string, int> timers{{"+tasks/n/state/timer", kNames}};
  wait_until([&] { return watches() == 0 && count_keys(client, true) == timers; });
  EXPECT_EQ(count_keys(client, /*with_lease=*/true), timers);
  EXPECT_EQ(watches(), 0);
  // Beside the timers' leases, there are those of the session and of the registry.
  EXPECT_EQ(client.leases().value().size(), kNames + 2U);
  EXPECT_TRUE(wait_until([&] { return relay.open_connections() == 1; }));
  const auto lasting =
      testing::MatchesRegex(R"(\+(once/n/(asks|run)/|rollout/n/(r|s)/|sem/n/limit|)"
                            R"(tasks/n/(batch|done|receipt|state)/).*)");
  for (const auto& [key, count] : count_keys(client, /*with_lease=*/false)) {
    EXPECT_THAT(key, lasting);
    EXPECT_LE(count, kNames) << key;
  }
  EXPECT_THAT(events(ClientEvent::Kind::refused), IsEmpty());
}

TEST_F(LeftoversTest, SettingEndpointsMovesAnIdleWatchAndClosesTheOldConnection) {
  start();
  // No test changes its environment. NOLINTNEXTLINE(concurrency-mt-unsafe)
  const bool is_conclaved = std::getenv("CONCLAVE_TEST_SERVER") != nullptr;
  const test::TcpBalancer former({address()});
  test::TcpBalancer present({address()});
  Client client = connect(former.endpoint());
  const Session session = Session::open(client, test::Handles::kLong).value();
  // Debian's etcd cannot tell a quiet watch's progress, so only a watch that follows a read moves.
  const std::int64_t revision = client.get("k").value().revision;
  Watcher watcher = client.watch({.key = "k", .seen_revision = is_conclaved ? 0 : revision});
  ASSERT_TRUE(watcher.next());
  ASSERT_TRUE(client.set_endpoints({present.endpoint()}));
  EXPECT_TRUE(wait_until([&] { return former.open_connections() == 0; }));
  ASSERT_TRUE(client.put("k", "v"));
  EXPECT_EQ(watcher.next().value().events.size(), 1U);
  ASSERT_TRUE(client.set_endpoints({former.endpoint()}));
  ASSERT_TRUE(client.put("k", "w"));
  EXPECT_TRUE(wait_until([&] { return present.open_connections() == 0; }));
  EXPECT_THAT(events(ClientEvent::Kind::disconnected), IsEmpty());
  cluster_->kill(0);
  EXPECT_TRUE(wait_until([&] { return !events(ClientEvent::Kind::disconnected).empty(); }));
}

TEST_F(LeftoversTest, ADeniedPermissionIsLoggedOnlyIfTheRecipeNeedsIt) {
  start();
  test::confine_team({address()}, "e/");
  Client client = connect(address(), "team");
  Session session = Session::open(client, test::Handles::kLong).value();
  for (int i = 0; i < 4; ++i) {
    Leadership term = Election(session, "e").stand("me").value();
    EXPECT_TRUE(Election::status(client, "e"));
    EXPECT_FALSE(Mutex(session, "e").acquire({.deadline = BootClock::now() + 300ms}));
    EXPECT_TRUE(term.resign());
  }
  Leadership term = Election(session, "e").campaign("me").value();
  EXPECT_EQ(term.publish("state").error().code, Errc::permission_denied);
  EXPECT_TRUE(term.resign());
  EXPECT_THAT(events(ClientEvent::Kind::refused), IsEmpty());

  for (int i = 0; i < 3; ++i) EXPECT_FALSE(Election(session, "e").stand("me", {.priority = 1}));
  EXPECT_TRUE(wait_until([&] { return !events(ClientEvent::Kind::refused).empty(); }));
  EXPECT_THAT(events(ClientEvent::Kind::refused), ElementsAre(HasSubstr("+elect/e/")));
}

std::vector<NewTask> full_batch() {
  std::vector<NewTask> tasks;
  tasks.reserve(32);
  for (int i = 0; i < 32; ++i) tasks.push_back({std::to_string(i), "payload"});
  return tasks;
}

TEST_F(LeftoversTest, TheErrorNamesMaxTxnOpsWhenThatLimitIsTooLow) {
  start({"--max-txn-ops", "64"});
  Client client = connect(address());
  const Error error = TaskQueue(client, "q").add(full_batch()).error.value();
  EXPECT_EQ(error.reason, ErrorReason::too_many_operations);
  EXPECT_THAT(error.message, HasSubstr("--max-txn-ops"));
  EXPECT_EQ(retry_advice(error), RetryAdvice::do_not_retry);
}

TEST_F(LeftoversTest, AddingTasksFitsTheDocumentedMinimumOfMaxTxnOps) {
  start({"--max-txn-ops", "100"});
  Client client = connect(address());
  EXPECT_EQ(TaskQueue(client, "q").add(full_batch(), {.skip_done = true}).error, std::nullopt);
}

TEST_F(LeftoversTest, RemovingManyTasksNeedsNoHigherMaxTxnOpsThanInRelease09) {
  start({"--max-txn-ops", "104"});
  Client client = connect(address());
  const TaskQueue queue(client, "q");
  for (int i = 0; i < 120; ++i) ASSERT_TRUE(queue.add(std::to_string(i), ""));
  EXPECT_EQ(queue.remove_all(TaskState::waiting).value(), 120);
}

TEST_F(LeftoversTest, TheLargestTransactionFitsTheDefaultMaxTxnOps) {
  start();
  Client client = connect(address());
  Session session = Session::open(client, test::Handles::kLong).value();
  ASSERT_TRUE(TaskQueue(client, "q").add("id", "payload"));
  TaskWorker worker(session, "q", {.retry_pause = 1ms});
  ASSERT_TRUE(worker.take().value().fail_with_output("failed", "output"));
  Txn writes;
  for (int i = 0; i < 120; ++i) writes.success.emplace_back(Put{.key = std::to_string(i)});
  EXPECT_TRUE(worker.take().value().finish(writes));
}

}  // namespace
}  // namespace conclave
