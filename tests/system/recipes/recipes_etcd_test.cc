#include <memory>
#include <optional>
#include <set>
#include <stop_token>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <gtest/gtest.h>
#include <signal.h>

#include "conclave/client/client.h"
#include "conclave/election/election.h"
#include "conclave/lock/mutex.h"

#include "tests/support/etcd_cluster.h"
#include "tests/support/process.h"
#include "tests/support/test_namespace.h"

namespace conclave {
namespace {

using namespace std::chrono_literals;

// A user's wrapper, which notes the threads on which it is asked for transactions or answered.
class ThreadNotingStore final : public Store {
 public:
  explicit ThreadNotingStore(Store& inner) : inner_(inner) {}

  std::set<std::thread::id> threads;

  void txn(Txn txn, Instant deadline, Done<TxnResult> done) override {
    threads.insert(std::this_thread::get_id());
    inner_.txn(std::move(txn), deadline, [this, done = std::move(done)](Result<TxnResult> answer) {
      threads.insert(std::this_thread::get_id());
      done(std::move(answer));
    });
  }

  Executor& executor() override { return inner_.executor(); }
  void get(Get get, Instant deadline, Done<GetResult> done) override {
    inner_.get(std::move(get), deadline, std::move(done));
  }
  void grant(Duration ttl, LeaseId id, Instant deadline, Done<Grant> done) override {
    inner_.grant(ttl, id, deadline, std::move(done));
  }
  void revoke(LeaseId id, Instant deadline, Done<void> done) override {
    inner_.revoke(id, deadline, std::move(done));
  }
  void renew(LeaseId id, Instant deadline, Done<Renewal> done) override {
    inner_.renew(id, deadline, std::move(done));
  }
  std::unique_ptr<WatchHandle> watch(Watch watch,
                                     std::function<void(const WatchNotice&)> sink) override {
    return inner_.watch(std::move(watch), std::move(sink));
  }
  void put(Put, Instant, Done<PutResult>) override { FAIL(); }
  void erase(Delete, Instant, Done<DeleteResult>) override { FAIL(); }
  void compact(std::int64_t, bool, Instant, Done<std::int64_t>) override { FAIL(); }
  void lease_info(LeaseId, bool, Instant, Done<LeaseInfo>) override { FAIL(); }
  void leases(Instant, Done<std::vector<LeaseId>>) override { FAIL(); }

 private:
  Store& inner_;
};

class RecipesEtcdTest : public ::testing::Test {
 protected:
  void SetUp() override {
    const std::string binary = test::etcd_binary(CONCLAVE_PEERS_DIR);
    if (binary.empty()) GTEST_SKIP() << "no etcd in " CONCLAVE_PEERS_DIR;
    cluster_ = std::make_unique<test::EtcdCluster>(binary, test::cluster_size());
    test::prepare_test_namespace(cluster_->endpoints());
    client_.emplace(connect());
    ASSERT_TRUE(test::wait_until([this] { return client_->get("ready").has_value(); }))
        << cluster_->log(0);
  }
  Client connect() {
    ClientOptions options = test::client_options(cluster_->endpoints());
    return Client::connect(std::move(options)).value();
  }
  std::unique_ptr<test::Process> etcdctl(std::vector<std::string> arguments) {
    std::vector<std::string> command{CONCLAVE_PEERS_DIR "/etcdctl"};
    if (test::test_namespace().empty()) {
      command.push_back("--endpoints=" + cluster_->endpoints().front());
    } else {
      command.push_back("--endpoints=" + namespace_proxy());
      command.push_back(std::string("--user=team:") + test::kTestPassword);
    }
    command.insert(command.end(), arguments.begin(), arguments.end());
    return std::make_unique<test::Process>(
        command, scratch_.path() / ("etcdctl-" + std::to_string(++started_)));
  }
  // etcd's proxy puts etcdctl into the namespace, with etcd's own package for that.
  std::string namespace_proxy() {
    const std::uint16_t port = test::free_port();
    std::string address = "127.0.0.1:" + std::to_string(port);
    const std::string name = scratch_.path() / ("proxy-" + std::to_string(port));
    const std::string etcd = CONCLAVE_PEERS_DIR "/etcd";
    proxies_.push_back(std::make_unique<test::Process>(
        std::vector<std::string>{etcd, "grpc-proxy", "start", "--endpoints",
                                 cluster_->endpoints().front(), "--listen-addr", address,
                                 "--advertise-client-url", address, "--data-dir", name,
                                 "--namespace", test::test_namespace()},
        name + ".log"));
    EXPECT_TRUE(test::wait_until([port] { return test::accepts_connections(port); }));
    return address;
  }

  std::unique_ptr<test::EtcdCluster> cluster_;
  std::optional<Client> client_;
  test::TempDir scratch_;
  std::vector<std::unique_ptr<test::Process>> proxies_;
  int started_ = 0;
};

TEST_F(RecipesEtcdTest, LocksExcludeAndFencesGrow) {
  Session session = Session::open(*client_).value();
  Session other = Session::open(*client_).value();
  Mutex mutex(session, "n");
  Mutex rival(other, "n");
  Lock lock = mutex.acquire().value();
  EXPECT_EQ(rival.try_acquire().error().code, Errc::would_block);
  EXPECT_EQ(rival.try_acquire_for(50ms).error().code, Errc::timed_out);
  EXPECT_EQ(Mutex::list(*client_, "n")->contenders.size(), 1U);
  EXPECT_TRUE(lock.txn().then(Put{.key = "x", .value = "1"}).commit());
  EXPECT_EQ(lock.txn().when(created_at("x", 1)).then(Put{.key = "x"}).commit().error().code,
            Errc::mismatch);
  EXPECT_TRUE(lock.release());
  EXPECT_EQ(lock.txn().then(Put{.key = "x", .value = "2"}).commit().error().code, Errc::not_held);
  EXPECT_GT(rival.try_acquire().value().fence(), lock.fence());
}

TEST_F(RecipesEtcdTest, ARevokedLeaseIsALostSession) {
  Session session = Session::open(*client_, {.ttl = 2s}).value();
  Lock lock = Mutex(session, "n").acquire().value();
  ASSERT_TRUE(client_->revoke(session.lease()));
  EXPECT_TRUE(test::wait_until([&] { return lock.lost().stop_requested(); }));
  EXPECT_FALSE(lock.valid());
}

TEST_F(RecipesEtcdTest, ClosingEndsALockInThisProcessBeforeItDoesInTheStore) {
  Client other = connect();
  for (int round = 0; round < 3; ++round) {
    Session session = Session::open(*client_).value();
    const Lock lock = Mutex(session, "n").acquire().value();
    bool was_in_store = false;
    const std::stop_callback stop_work(lock.lost(), [&] {
      std::this_thread::sleep_for(50ms);
      was_in_store = !other.get(lock.key()).value().kvs.empty();
    });
    static_cast<void>(session.close());
    EXPECT_TRUE(was_in_store);
  }
}

TEST_F(RecipesEtcdTest, AUsersStoreRunsOnlyOnTheLoopThread) {
  ThreadNotingStore store(*client_);
  {
    Session session = Session::open(store).value();
    for (int turn = 0; turn < 5; ++turn) EXPECT_TRUE(Mutex(session, "n").acquire());
  }
  client_.reset();
  EXPECT_EQ(store.threads.size(), 1U);
  EXPECT_FALSE(store.threads.contains(std::this_thread::get_id()));
}

TEST_F(RecipesEtcdTest, ClientsComeAndGoWhileOthersTakeTurns) {
  const auto take_turns = [](Client& client, int turns) {
    Session session = Session::open(client).value();
    for (int turn = 0; turn < turns; ++turn) EXPECT_TRUE(Mutex(session, "n").acquire());
  };
  const auto come_and_go = [&] {
    for (int round = 0; round < 10; ++round) {
      Client client = connect();
      take_turns(client, 2);
    }
  };
  {
    const std::jthread visitors[] = {std::jthread(come_and_go), std::jthread(come_and_go)};
    take_turns(*client_, 30);
  }
  EXPECT_TRUE(Mutex::list(*client_, "n").value().contenders.empty());
}

TEST_F(RecipesEtcdTest, AKilledStoreIsALostSessionByItsOwnClock) {
  Session session = Session::open(*client_, {.ttl = 2s, .close_timeout = 200ms}).value();
  const Lock lock = Mutex(session, "n").acquire().value();
  for (std::size_t i = 0; i < cluster_->size(); ++i) cluster_->kill(i);
  EXPECT_TRUE(test::wait_until([&] { return lock.lost().stop_requested(); }));
  EXPECT_FALSE(lock.valid());
}

TEST_F(RecipesEtcdTest, EtcdctlWaitsForUsAndWeForIt) {
  Session session = Session::open(*client_).value();
  Mutex mutex(session, "n");
  Lock lock = mutex.acquire().value();
  auto theirs = etcdctl({"lock", "n"});
  ASSERT_TRUE(
      test::wait_until([&] { return Mutex::list(*client_, "n").value().contenders.size() == 2; }));
  EXPECT_EQ(theirs->output(), "");
  EXPECT_EQ(mutex.try_acquire().error().code, Errc::would_block);
  EXPECT_TRUE(lock.release());
  ASSERT_TRUE(test::wait_until([&] { return !theirs->output().empty(); }));
  EXPECT_EQ(mutex.try_acquire_for(100ms).error().code, Errc::timed_out);
  const QueueState queue = Mutex::list(*client_, "n").value();
  ASSERT_EQ(queue.contenders.size(), 1U);
  EXPECT_FALSE(queue.contenders[0].ours);
  theirs->kill(SIGINT);
  EXPECT_TRUE(mutex.try_acquire_for(30s));
}

TEST_F(RecipesEtcdTest, EtcdctlSeesOurLeaders) {
  Session session = Session::open(*client_).value();
  Election election(session, "e");
  auto listener = etcdctl({"elect", "-l", "e"});
  Observer observer = Election::observe(*client_, "e");
  EXPECT_FALSE(observer.next().value().leader);
  Leadership term = election.campaign("10.0.0.1:80").value();
  EXPECT_TRUE(test::wait_until(
      [&] { return listener->output().find("10.0.0.1:80") != std::string::npos; }));
  EXPECT_EQ(observer.next().value().leader->value, "10.0.0.1:80");
  EXPECT_TRUE(term.proclaim("10.0.0.1:81"));
  EXPECT_EQ(observer.next().value().leader->value, "10.0.0.1:81");
  auto rival = etcdctl({"elect", "e", "theirs"});
  ASSERT_TRUE(test::wait_until(
      [&] { return Election::list(*client_, "e").value().contenders.size() == 2; }));
  EXPECT_TRUE(term.resign());
  EXPECT_EQ(observer.next().value().leader->value, "theirs");
}

TEST_F(RecipesEtcdTest, ManyThreadsOfTwoClientsTakeTurns) {
  Client second = connect();
  Session one = Session::open(*client_).value();
  Session two = Session::open(second).value();
  int count = 0;  // protected only by the lock
  {
    std::vector<std::jthread> threads;
    for (int i = 0; i < 6; ++i) {
      threads.emplace_back([&, i] {
        Mutex mutex(i % 2 == 0 ? one : two, "n");
        for (int turn = 0; turn < 10; ++turn) {
          const Lock lock = mutex.acquire().value();
          ++count;
        }
      });
    }
  }
  EXPECT_EQ(count, 60);
  EXPECT_TRUE(Mutex::list(*client_, "n").value().contenders.empty());
}

}  // namespace
}  // namespace conclave
