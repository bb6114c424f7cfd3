// What a long-running service relies on: its cache of keys, its heartbeats, and its recovery after
// all members have restarted.

#include <atomic>
#include <chrono>
#include <cstdint>
#include <filesystem>
#include <future>
#include <limits>
#include <optional>
#include <stop_token>
#include <string>
#include <thread>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "conclave/cache/key_cache.h"
#include "conclave/client/client.h"
#include "conclave/election/election.h"
#include "conclave/lock/multi_mutex.h"
#include "conclave/lock/mutex.h"
#include "conclave/registry/directory.h"
#include "conclave/registry/registry.h"
#include "conclave/semaphore/semaphore.h"

#include "tests/support/conclave_cluster.h"
#include "tests/support/test_namespace.h"
#include "tests/system/recipes/tcp_balancer.h"

namespace conclave {
namespace {

using namespace std::chrono_literals;
using test::wait_until;

KeyCacheOptions config_keys() {
  return {.key = "config/", .prefix = true};
}
const SemaphoreOptions kOnePermit{.limit = SemaphoreLimit{.total = {1}}};

class ServiceTest : public ::testing::Test {
 protected:
  explicit ServiceTest(std::size_t members = 1) : cluster_(members) {}
  void SetUp() override { ASSERT_TRUE(cluster_.wait_until_ready(60s)) << cluster_.recent_output(); }

  // Without a user, because some of these tests wipe the store.
  static Client connect_to(const std::vector<std::string>& endpoints) {
    return Client::connect({.endpoints = endpoints, .key_namespace = test::test_namespace()})
        .value();
  }
  Client connect() const { return connect_to(cluster_.endpoints()); }
  // Writes the keys config/FIRST and following, in transactions of 100 keys.
  void fill(int first, int count, const std::string& value) {
    Client client = connect();
    for (int begin = first; begin < first + count; begin += 100) {
      Txn txn;
      for (int i = begin; i < begin + 100; ++i) {
        txn.success.emplace_back(Put{.key = "config/" + std::to_string(i), .value = value});
      }
      ASSERT_TRUE(wait_until([&] { return client.txn(txn).has_value(); }));
    }
  }
  bool catches_up(const KeyCache& cache) const {
    Client client = connect();
    const auto equals_store = [&] {
      const Result<GetResult> stored = client.get(Get{.key = "config/", .range_end = "config0"});
      const KeyView view = cache.view();
      std::vector<KeyValue> cached;
      for (const KeyValue* kv : view.list()) cached.push_back(*kv);
      return stored && stored->kvs == cached && cache.status().current;
    };
    return wait_until(equals_store, 90s);
  }

  test::ConclaveCluster cluster_;
};

TEST_F(ServiceTest, ACacheReportsWholeTransactions) {
  Client client = connect();
  const KeyCache cache = KeyCache::open(client, config_keys()).value();
  const KeyCache one = KeyCache::open(client, {.key = "config/1"}).value();
  KeyView seen = cache.view();
  EXPECT_EQ(cache.next(seen, {}, Instant()).error().code, Errc::timed_out);
  const std::jthread writer([this] { fill(0, 2000, "a"); });
  while (seen.size() < 2000) {
    const KeyView view = cache.next(seen).value();
    EXPECT_EQ(view.size() % 100, 0U);
    EXPECT_EQ(view.changes_since(seen).size(), view.size() - seen.size());
    seen = view;
  }
  EXPECT_EQ(one.next({}).value().size(), 1U);
}

TEST_F(ServiceTest, ASyncOfACacheOutlastsAnOutage) {
  fill(0, 100, "a");
  Client reader = connect();
  const KeyCache cache = KeyCache::open(reader, config_keys()).value();
  cluster_.kill(0);
  EXPECT_EQ(cache.sync({}, BootClock::now() + 100ms).error().code, Errc::timed_out);
  std::promise<Result<KeyView>> synced;
  cache.async_sync({}, [&](Result<KeyView> view) { synced.set_value(std::move(view)); });
  cluster_.start(0);
  EXPECT_EQ(synced.get_future().get().value().size(), 100U);
}

TEST_F(ServiceTest, AValueReadFromACacheStaysValidAfterItsKeyIsDeleted) {
  Client client = connect();
  ASSERT_TRUE(client.put("config/a", std::string(100, 'a')));
  const KeyCache cache = KeyCache::open(client, config_keys()).value();
  const std::optional<KeyValue> kept = cache.get("config/a");
  ASSERT_TRUE(client.erase("config/a"));
  ASSERT_TRUE(wait_until([&] { return !cache.get("config/a"); }));
  EXPECT_EQ(kept.value().value, std::string(100, 'a'));
}

TEST_F(ServiceTest, ACacheReturnsAnErrorWhenItCannotOpenOrWait) {
  std::optional<Client> client = connect();
  EXPECT_EQ(KeyCache::open(*client, {}).error().code, Errc::invalid_argument);
  const KeyCache cache = KeyCache::open(*client, config_keys()).value();
  cluster_.kill(0);
  const Error error = KeyCache::open(*client, {.key = "k", .open_timeout = 100ms}).error();
  EXPECT_THAT(error.code, ::testing::AnyOf(Errc::timed_out, Errc::unavailable));
  auto waiting = std::async(std::launch::async, [&] { return cache.next(cache.view()); });
  client.reset();
  EXPECT_FALSE(waiting.get());
}

TEST_F(ServiceTest, ACacheAndADirectoryStartDuringAnOutage) {
  cluster_.kill(0);
  Client client = connect();
  const KeyCache cache = KeyCache::open(client, {.key = "none", .in_background = true}).value();
  const Directory directory = Directory::open(client, {.in_background = true}).value();
  DirectoryReader reader(directory);
  EXPECT_EQ(cache.next({}, {}, BootClock::now() + 300ms).error().code, Errc::timed_out);
  EXPECT_THROW(static_cast<void>(cache.get("none")), Failure);
  const KeyCacheStatus status = cache.status();
  EXPECT_FALSE(status.loaded || status.current);
  EXPECT_EQ(status.reloads, 0U);
  EXPECT_TRUE(status.age >= 300ms && status.age < 10min);
  EXPECT_EQ(directory.view(), nullptr);
  EXPECT_EQ(reader.view(), nullptr);
  EXPECT_FALSE(directory.status().live);

  cluster_.start(0);
  const KeyView first = cache.next({}).value();
  EXPECT_TRUE(cache.status().loaded);
  EXPECT_FALSE(cache.get("none"));
  EXPECT_EQ(cache.next(first, {}, Instant()).error().code, Errc::timed_out);
  EXPECT_TRUE(directory.next(nullptr).value()->services().empty());
  EXPECT_NE(reader.view(), nullptr);
}

TEST_F(ServiceTest, OnlyAGatewayKeepsInstancesThatHaveDiedBesideLivingOnes) {
  Client client = connect();
  for (const std::string id : {"dead1", "dead2", "dead3", "live1", "live2", "live3"}) {
    ASSERT_TRUE(client.put("+svc/web/" + id + "/instance", "address=" + id + ":80\n"));
  }
  const Directory library = Directory::open(client).value();
  const Directory gateway = Directory::open(client, {.is_for_gateway = true}).value();
  const auto count_after = [](const Directory& directory, std::int64_t revision) {
    EXPECT_TRUE(wait_until([&] { return directory.view()->revision() >= revision; }));
    return directory.view()->service("web")->available().size();
  };
  const DeleteResult died =
      client.erase(Delete{.key = "+svc/web/dead", .range_end = "+svc/web/live"}).value();
  EXPECT_EQ(count_after(library, died.revision), 3U);
  EXPECT_EQ(count_after(gateway, died.revision), 6U);
}

TEST_F(ServiceTest, ACacheEqualsTheStoreAfterACompaction) {
  fill(0, 6000, "a");
  test::TcpBalancer balancer(
      {cluster_.endpoint(0), "127.0.0.1:" + std::to_string(test::free_port())});
  balancer.prefer(0, std::numeric_limits<int>::max());
  Client client = connect_to({balancer.endpoint()});
  const KeyCache cache = KeyCache::open(client, config_keys()).value();
  ASSERT_TRUE(catches_up(cache));
  const KeyView before = cache.view();

  balancer.prefer(1, std::numeric_limits<int>::max());
  balancer.close_connections();
  ASSERT_TRUE(wait_until([&] { return !cache.status().current; }));
  ASSERT_TRUE(connect().erase("config/7"));
  fill(5900, 200, "b");
  ASSERT_TRUE(cluster_.client().compact(cluster_.client().put("other", "").value().revision));
  EXPECT_EQ(cache.view().size(), 6000U);
  balancer.prefer(0, std::numeric_limits<int>::max());
  ASSERT_TRUE(catches_up(cache));
  EXPECT_EQ(cache.status().reloads, 1U);
  EXPECT_EQ(cache.view().changes_since(before).size(), 201U);
}

TEST_F(ServiceTest, ACacheEqualsTheStoreAfterARestoreAndAfterAWipe) {
  fill(0, 200, "a");
  const test::TempDir backup;
  cluster_.kill(0);
  std::filesystem::copy(cluster_.data_dir(0), backup.path() / "data",
                        std::filesystem::copy_options::recursive);
  cluster_.start(0);
  Client client = connect();
  const KeyCache cache = KeyCache::open(client, config_keys()).value();
  fill(100, 200, "b");
  ASSERT_TRUE(catches_up(cache));

  cluster_.kill(0);
  cluster_.wipe(0);
  std::filesystem::rename(backup.path() / "data", cluster_.data_dir(0));
  cluster_.start(0);
  ASSERT_TRUE(catches_up(cache));
  EXPECT_EQ(cache.view().size(), 200U);

  cluster_.kill(0);
  cluster_.wipe(0);
  cluster_.start(0, "another-cluster");
  fill(1000, 1000, "c");
  ASSERT_TRUE(catches_up(cache));
  EXPECT_EQ(cache.view().size(), 1000U);
}

template <class Held>
void expect_overdue(const Held& held) {
  EXPECT_FALSE(held.valid());
  EXPECT_TRUE(held.lost().stop_requested());
  EXPECT_EQ(held.why_lost(), (Error{Errc::not_held, "no heartbeat came in time"}));
  held.heartbeat(1h);
  EXPECT_FALSE(held.valid());
  EXPECT_FALSE(held.txn().then(Put{.key = "late"}).commit());
}

TEST_F(ServiceTest, AMissedHeartbeatReleasesOnlyHandlesThatUseHeartbeats) {
  Session session = Session::open(cluster_.client(), {.ttl = 60s}).value();
  const Lock kept = Mutex(session, "kept").acquire().value();
  Lock lock = Mutex(session, "lock").acquire().value();
  const Leadership term = Election(session, "election").campaign("hung").value();
  Semaphore semaphore(session, "semaphore", kOnePermit);
  Permit permit = semaphore.acquire({.id = "run", .durable = true}).value();
  ASSERT_TRUE(permit.save_checkpoint("half"));
  lock.heartbeat(1h);
  lock.heartbeat(10ms);
  term.heartbeat(10ms);
  permit.heartbeat(10ms);

  EXPECT_TRUE(Mutex(session, "lock").acquire());
  EXPECT_TRUE(Election(session, "election").campaign("next"));
  EXPECT_TRUE(semaphore.acquire({.id = "other"}).value().release());
  EXPECT_EQ(semaphore.acquire({.id = "run"}).value().checkpoint().value(), "half");
  expect_overdue(lock);
  expect_overdue(term);
  expect_overdue(permit);
  EXPECT_EQ(lock.release().error().code, Errc::not_held);
  EXPECT_TRUE(kept.valid());
}

TEST_F(ServiceTest, AMissedHeartbeatReleasesTheRestOfAPartlyLostMultiLock) {
  Session session = Session::open(cluster_.client(), {.ttl = 60s}).value();
  const MultiLock locks = MultiMutex(session, {"a", "b"}).acquire().value();
  ASSERT_TRUE(cluster_.client().erase(locks.key()));
  ASSERT_TRUE(wait_until([&] { return !locks.valid(); }));
  locks.heartbeat(10ms);
  EXPECT_TRUE(Mutex(session, "b").acquire());
}

TEST_F(ServiceTest, ALaterHeartbeatReplacesTheDeadline) {
  Session session = Session::open(cluster_.client(), {.ttl = 60s}).value();
  Lock lock = Mutex(session, "lock").acquire().value();
  const Lock clock = Mutex(session, "clock").acquire().value();
  lock.heartbeat(2s);
  const Instant first_limit = lock.valid_until();
  lock.heartbeat(1h);
  EXPECT_GT(lock.valid_until(), first_limit);
  clock.heartbeat(2s);
  ASSERT_TRUE(wait_until([&] { return !clock.valid(); }));
  EXPECT_TRUE(lock.valid());
  EXPECT_TRUE(lock.release());
}

TEST_F(ServiceTest, AHeartbeatAfterTheDeadlineDoesNotReviveTheLock) {
  Session session = Session::open(cluster_.client(), {.ttl = 60s}).value();
  Lock lock = Mutex(session, "lock").acquire().value();
  std::promise<void> end;
  // While the client's thread is busy, no timer can give the lock up.
  cluster_.client().store().executor().post([ended = end.get_future().share()] { ended.wait(); });
  lock.heartbeat(0s);
  lock.heartbeat(1h);
  EXPECT_FALSE(lock.valid());
  EXPECT_TRUE(lock.why_lost());
  end.set_value();
  EXPECT_EQ(lock.release().error().code, Errc::not_held);
}

// Takes a turn, writes under it, and gives it back, over and over.
template <class Acquire>
std::jthread take_turns(std::atomic<int>& writes, Acquire acquire) {
  return std::jthread([&writes, acquire](const std::stop_token& stop) {
    while (!stop.stop_requested()) {
      const auto held = acquire(stop);
      if (!held) {
        EXPECT_EQ(held.error().code, Errc::cancelled) << held.error().message;
        return;
      }
      const Result<TxnResult> written = held->txn().then(Put{.key = "config/0"}).commit();
      if (written) {
        ++writes;
      } else {
        EXPECT_THAT(written.error().code,
                    ::testing::AnyOf(Errc::unavailable, Errc::unknown_outcome, Errc::timed_out,
                                     Errc::not_held, Errc::session_lost))
            << written.error().message;
      }
    }
  });
}

class ServiceOnThreeMembersTest : public ServiceTest {
 protected:
  ServiceOnThreeMembersTest() : ServiceTest(3) {}
};

TEST_F(ServiceOnThreeMembersTest, GoesOnAfterAllMembersHaveRestartedTogether) {
  fill(0, 10'000, "a");
  Client client = connect();
  Session session =
      Session::open(client, {.ttl = 5s, .open_timeout = 60s, .lasting = true}).value();
  Registry registry = Registry::open(client).value();
  Registration registration =
      registry.announce({.service = "web", .id = "1", .address = "h:1"}).value();
  const Directory directory =
      Directory::open(client, {.service = "web", .open_timeout = 60s}).value();
  const KeyCache cache = KeyCache::open(client, config_keys()).value();
  std::vector<std::atomic<int>> writes(3);
  std::vector<std::jthread> workers;
  workers.push_back(take_turns(writes[0], [&](const std::stop_token& stop) {
    return Mutex(session, "lock").acquire(stop);
  }));
  workers.push_back(take_turns(writes[1], [&](const std::stop_token& stop) {
    return Election(session, "election").campaign("me", stop);
  }));
  workers.push_back(take_turns(writes[2], [&](const std::stop_token& stop) {
    return Semaphore(session, "semaphore", kOnePermit).acquire({.stop = stop});
  }));

  // The session can survive the first outage. The second one lasts until it is lost.
  for (const bool loses_session : {false, true}) {
    const std::stop_token lost = session.lost();
    for (std::size_t i = 0; i < cluster_.size(); ++i) cluster_.kill(i);
    ASSERT_TRUE(wait_until([&] { return !loses_session || lost.stop_requested(); }));
    const std::int64_t revision = cache.view().revision();
    for (std::size_t i = 0; i < cluster_.size(); ++i) cluster_.start(i);
    for (std::atomic<int>& count : writes) {
      count = 0;
      EXPECT_TRUE(wait_until([&] { return count >= 3; }, 90s));
    }
    const std::string address = loses_session ? "h:3" : "h:2";
    ASSERT_TRUE(registration.set({.service = "web", .id = "1", .address = address}));
    EXPECT_TRUE(wait_until([&] {
      const InstancePointer found = directory.view()->service("web")->find("1");
      return found && found->instance.address == address && cache.view().revision() > revision;
    }));
  }
  workers.clear();
  EXPECT_TRUE(catches_up(cache));
  EXPECT_EQ(cache.view().size(), 10'000U);
}

}  // namespace
}  // namespace conclave
