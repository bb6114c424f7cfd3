// Readers, several locks, tokens, the list and the waits without a thread, on real stores.

#include <atomic>
#include <filesystem>
#include <fstream>
#include <future>
#include <shared_mutex>
#include <utility>

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/detached.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <boost/asio/use_future.hpp>
#include <gtest/gtest.h>

#include "conclave/client/client.h"
#include "conclave/election/election.h"
#include "conclave/lock/detached_lock.h"
#include "conclave/lock/lock_list.h"
#include "conclave/lock/multi_mutex.h"
#include "conclave/lock/shared_mutex.h"
#include "conclave/registry/directory.h"
#include "conclave/semaphore/semaphore.h"
#include "conclave/session/asio.h"

#include "manual_lost_lock.h"
#include "tests/support/etcd_cluster.h"
#include "tests/support/test_namespace.h"

namespace conclave {
namespace {

using namespace std::chrono_literals;

class LockModesTest : public ::testing::Test {
 protected:
  void expect_no_thread_for(int contenders);

  void SetUp() override {
    const std::string binary = test::etcd_binary(CONCLAVE_PEERS_DIR);
    if (binary.empty()) GTEST_SKIP() << "no etcd in " CONCLAVE_PEERS_DIR;
    cluster_ = std::make_unique<test::EtcdCluster>(binary, 1);
    test::prepare_test_namespace(cluster_->endpoints());
    client_ = std::make_unique<Client>(
        Client::connect(test::client_options(cluster_->endpoints())).value());
    ASSERT_TRUE(test::wait_until([&] { return client_->get("ready").has_value(); }));
    session_ = std::make_unique<Session>(Session::open(*client_, {.ttl = 60s}).value());
  }

  std::unique_ptr<test::EtcdCluster> cluster_;
  std::unique_ptr<Client> client_;
  std::unique_ptr<Session> session_;
};

TEST_F(LockModesTest, ReadersShareAndWritersDowngrade) {
  SharedMutex mutex(*session_, "n");
  ReadWriteLock writer = mutex.acquire().value();
  EXPECT_FALSE(mutex.try_lock_shared());
  const GuardedTxn late = writer.txn().then(Put{.key = "data"});
  ASSERT_TRUE(writer.downgrade());
  EXPECT_EQ(late.commit().error().code, Errc::not_held);
  const std::shared_lock reading(mutex);
  EXPECT_GT(mutex.held().fence(), writer.fence());
  EXPECT_EQ(Mutex(*session_, "n").try_acquire().error().code, Errc::would_block);
  EXPECT_TRUE(Mutex::break_holder(*client_, "n", mutex.held().fence(), {.force = true}));
  EXPECT_TRUE(writer.valid());
}

TEST_F(LockModesTest, AMultiLockTakesAllLocksOrNoneAndKeepsTheRestAfterALoss) {
  MultiLock both = MultiMutex(*session_, {"a", "b", "a"}).acquire().value();
  EXPECT_EQ(MultiMutex(*session_, {"c", "b"}).try_acquire().error().code, Errc::would_block);
  EXPECT_TRUE(Mutex(*session_, "c").try_acquire());
  ASSERT_TRUE(Mutex::break_holder(*client_, "b", both.fence(), {.force = true}));
  EXPECT_EQ(both.txn().then(Put{.key = "data"}).commit().error().code, Errc::not_held);
  ASSERT_TRUE(test::wait_until([&] { return both.lost().stop_requested(); }));
  EXPECT_FALSE(Mutex(*session_, "a").try_acquire());
  EXPECT_EQ(both.release().error().code, Errc::not_held);
  EXPECT_TRUE(Mutex(*session_, "a").try_acquire());
}

TEST_F(LockModesTest, ADetachedLockIsListedAndOutlivesItsSession) {
  const DetachOptions options{.ttl = 1h, .also = {"b"}};
  const std::string stale = DetachedLock::acquire(*session_, "a", options).value().token;
  ASSERT_TRUE(DetachedLock::release(*client_, "b", stale));
  const std::string token = DetachedLock::acquire(*session_, "a", options).value().token;
  const Leadership term = Election(*session_, "e").campaign("me").value();
  EXPECT_EQ(Election(*session_, "+elect").campaign("me").error().code, Errc::invalid_argument);
  const Lock job = Mutex::of_recipe(*session_, "+once/j/lock").acquire().value();
  ASSERT_TRUE(client_->put("users/1234", "data"));
  std::vector<std::pair<std::string, QueueKind>> listed;
  const LockList list = list_locks(*client_).value();
  listed.reserve(list.queues.size());
  for (const ListedQueue& one : list.queues) listed.emplace_back(one.name, one.kind);
  EXPECT_EQ(listed, (decltype(listed){{"a", QueueKind::lock},
                                      {"b", QueueKind::lock},
                                      {"e", QueueKind::election},
                                      {"j", QueueKind::job}}));
  ASSERT_TRUE(session_->close());
  EXPECT_EQ(DetachedLock::release(*client_, "a", stale).error().code, Errc::not_held);
  EXPECT_EQ(DetachedLock::renew(*client_, "a", "41").error().code, Errc::invalid_argument);
  EXPECT_TRUE(DetachedLock::renew(*client_, "a", token));
  EXPECT_TRUE(DetachedLock::release(*client_, "a", token));
  EXPECT_TRUE(list_locks(*client_).value().queues.empty());
}

// Each kind of wait: `contenders` in queues, and 9,000 for a leader or a view.
void LockModesTest::expect_no_thread_for(int contenders) {
  const int permits = contenders / 10;
  const int locks = (contenders - permits) / 2;
  // gRPC starts and ends threads for its timers as it likes, whatever waits.
  const auto threads = [] {
    int count = 0;
    for (const auto& task : std::filesystem::directory_iterator("/proc/self/task")) {
      std::string name;
      std::ifstream comm(task.path() / "comm");
      if (comm >> name && !name.starts_with("grpc_global_tim")) ++count;
    }
    return count;
  };
  Mutex mutex(*session_, "n");
  Election election(*session_, "e");
  Semaphore semaphore(*session_, "s", {.limit = SemaphoreLimit{.total = {1}}});
  const Lock lock = mutex.acquire().value();
  const Leadership term = election.campaign("me").value();
  const Permit permit = semaphore.acquire().value();
  Observer observer = Election::observe(*client_, "other");
  ASSERT_TRUE(observer.next());
  const Directory directory = Directory::open(*client_).value();
  const auto before = threads();
  std::stop_source stop;
  const auto cancelled = std::make_shared<std::atomic<int>>(0);
  const auto count = [cancelled](const auto& result) {
    if (!result && result.error().code == Errc::cancelled) ++*cancelled;
  };
  const AsyncOptions options{.stop = stop.get_token()};
  for (int i = 0; i < permits; ++i) semaphore.async_acquire({.stop = options.stop}, count);
  for (int i = 0; i < locks; ++i) election.async_campaign("other", options, count);
  for (int i = 0; i < locks; ++i) mutex.async_acquire(options, count);
  for (int i = 0; i < 4500; ++i) observer.async_next(options, count);
  for (int i = 0; i < 4500; ++i) directory.async_next(directory.view(), options, count);
  const auto queued = [&] {
    return client_->get({.key = "n/", .range_end = "n0", .count_only = true}).value().count;
  };
  ASSERT_TRUE(test::wait_until([&] { return queued() == locks + 1; }, 120s)) << queued();
  EXPECT_LE(threads(), before);
  EXPECT_EQ(*cancelled, 0);
  stop.request_stop();
  EXPECT_TRUE(
      test::wait_until([&] { return *cancelled == contenders + 9'000 && queued() == 1; }, 120s))
      << *cancelled;
  EXPECT_TRUE(lock.valid());
}

// Each contender costs a synced write.
TEST_F(LockModesTest, TenThousandWaitsAddNoThread) {
  expect_no_thread_for(1'000);
}

// Under the label `long`.
TEST_F(LockModesTest, DISABLED_TenThousandContendersAddNoThread) {
  expect_no_thread_for(10'000);
}

// Under the label `long`.
TEST_F(LockModesTest, DISABLED_TenThousandContendersGetTheirTurns) {
  const auto granted = std::make_shared<std::atomic<int>>(0);
  for (int i = 0; i < 10'000; ++i) {
    Mutex(*session_, "n" + std::to_string(i % 100)).async_acquire({}, [granted](Result<Lock> lock) {
      if (lock) ++*granted;
    });
  }
  EXPECT_TRUE(test::wait_until([&] { return *granted == 10'000; }, 280s)) << *granted;
}

boost::asio::awaitable<void> await_each(Client& client, Session& session, bool& finished) {
  using boost::asio::use_awaitable;
  SharedMutex mutex(session, "n");
  Result<ReadWriteLock> reader = co_await async_acquire_shared(mutex, use_awaitable);
  const AsyncOptions soon{.deadline = BootClock::now()};
  const Result<ReadWriteLock> writer = co_await async_acquire(mutex, soon, use_awaitable);
  EXPECT_EQ(writer.error().code, Errc::would_block);
  const Result<void> released = co_await async_release(reader.value(), use_awaitable);
  EXPECT_TRUE(released);
  Election election(session, "e");
  const std::string value = "me";
  const Result<Leadership> term = co_await async_campaign(election, value, use_awaitable);
  Observer observer = Election::observe(client, "e");
  const Result<LeaderChange> change = co_await async_next_leader(observer, use_awaitable);
  EXPECT_EQ(change.value().leader.value().fence, term.value().fence());
  Semaphore semaphore(session, "s", {.limit = SemaphoreLimit{.total = {1}}});
  const Result<Permit> permit = co_await async_acquire(semaphore, use_awaitable);
  EXPECT_TRUE(permit);
  const Directory directory = Directory::open(client).value();
  const auto view = co_await async_next_view(directory, nullptr, use_awaitable);
  finished = view.has_value();
}

TEST_F(LockModesTest, ACoroutineCanAwaitLocksElectionsPermitsAndViews) {
  boost::asio::io_context io;
  bool finished = false;
  boost::asio::co_spawn(io, await_each(*client_, *session_, finished), boost::asio::detached);
  io.run();
  EXPECT_TRUE(finished);
}

TEST_F(LockModesTest, AHandlerMayDropItsLockButNotBlock) {
  Mutex mutex(*session_, "n");
  const auto refused = std::make_shared<std::atomic<bool>>(false);
  mutex.async_acquire({}, [refused](Result<Lock> lock) {
    *refused = lock && lock->txn().commit().error().code == Errc::invalid_argument;
  });
  ASSERT_TRUE(test::wait_until([&] { return refused->load(); }));
  EXPECT_TRUE(mutex.try_acquire_for(30s));
}

TEST_F(LockModesTest, EachKindOfHolderWritesAndReleasesInOneRevision) {
  const auto expect_one_revision = [&](const auto& held) {
    const GuardedTxn txn = held.txn().when(exists(held.key())).then(Put{.key = "data"});
    const TxnResult done = async_commit_and_release(txn, boost::asio::use_future).get().value();
    EXPECT_EQ(done.revision, held.fence().revision + 1);
    const GetResult left = client_->get(Get{.key = "a", .range_end = "z"}).value();
    ASSERT_EQ(left.kvs.size(), 1U);
    EXPECT_EQ(left.kvs.front().mod_revision, left.revision);
    EXPECT_FALSE(held.valid() || held.why_lost());
  };
  expect_one_revision(Mutex(*session_, "n").acquire().value());
  expect_one_revision(SharedMutex(*session_, "n").acquire().value());
  expect_one_revision(SharedMutex(*session_, "n").acquire_shared().value());
  expect_one_revision(MultiMutex(*session_, {"m", "n"}).acquire().value());
  expect_one_revision(Election(*session_, "e").campaign("me").value());
}

TEST_F(LockModesTest, AFailedCommitAndReleaseWritesNothingButStillReleases) {
  MultiMutex mutex(*session_, {"a", "b"});
  // etcd's proxy drops the status of this refusal, so its code depends on the store.
  const Errc duplicate_key =
      client_->txn().then(Delete{.key = "k"}).then(Put{.key = "k"}).commit().error().code;
  for (const Errc code : {Errc::mismatch, Errc::not_held, duplicate_key}) {
    const MultiLock both = mutex.try_acquire().value();
    GuardedTxn txn = both.txn().then(Put{.key = "data"});
    if (code == Errc::mismatch) txn.when(exists("nothing"));
    if (code == Errc::not_held)
      Mutex::break_holder(*client_, "b", both.fence(), {.force = true}).value();
    if (code == duplicate_key) txn.then(Put{.key = both.key()});
    EXPECT_EQ(txn.commit_and_release().error().code, code);
    EXPECT_EQ(client_->get(Get{.key = "a", .range_end = "z"}).value().count, 0);
  }
  const Permit permit =
      Semaphore(*session_, "s", {.limit = SemaphoreLimit{.total = {1}}}).acquire().value();
  EXPECT_EQ(permit.txn().commit_and_release().error().code, Errc::invalid_argument);
  EXPECT_TRUE(permit.valid());
}

TEST_F(LockModesTest, CommitAndReleaseCompletesAHandOver) {
  Election election(*session_, "e");
  Leadership term = election.stand("first").value();
  const auto stand = [&](const char* value, std::size_t place) {
    auto won = std::async(std::launch::async,
                          [&election, value] { return election.stand(value).value(); });
    EXPECT_TRUE(test::wait_until(
        [&] { return Election::list(*client_, "e").value().contenders.size() == place; }));
    return won;
  };
  auto second = stand("second", 2);
  auto third = stand("third", 3);
  auto asked =
      std::async(std::launch::async, [&] { return Election::hand_over(*client_, "e", "third"); });
  EXPECT_TRUE(test::wait_until([&] { return term.asked_to_resign().stop_requested(); }));
  EXPECT_TRUE(term.txn().then(Put{.key = "data"}).commit_and_release());
  EXPECT_EQ(asked.get().value().leader.value, "third");
  EXPECT_FALSE(term.valid() || term.lost().stop_requested());
  EXPECT_TRUE(term.resign());
  EXPECT_TRUE(third.get().txn().commit_and_release());
  EXPECT_TRUE(second.get().valid());
}

TEST_F(LockModesTest, TheManualsLockLossCheckPassesOnlyForAGuardedWrite) {
  EXPECT_TRUE(fails_after_a_loss(
      *client_, [](Lock& lock) { return lock.txn().then(Put{.key = "data"}).commit(); }));
  EXPECT_FALSE(fails_after_a_loss(*client_, [&](Lock&) { return client_->put("data", ""); }));
}

}  // namespace
}  // namespace conclave
