#include <thread>

#include <grpc/grpc.h>
#include <sys/wait.h>
#include <unistd.h>

#include "conclave/api/rpc.pb.h"
#include "conclave/client/raw.h"

#include "tests/system/client/etcd_fixture.h"

namespace conclave {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

class Failover : public EtcdFixture {
 protected:
  // Increments a counter exactly once, whatever happens: after an unknown outcome, it reads the
  // counter again.
  void increment(int to) {
    const std::string value = std::to_string(to);
    ASSERT_TRUE(test::wait_until(
        [&] {
          const auto now = client().get("n");
          if (!now) return false;
          if (!now->kvs.empty() && now->kvs[0].value == value) return true;
          const std::int64_t revision = now->kvs.empty() ? 0 : now->kvs[0].mod_revision;
          const auto done = client()
                                .txn()
                                .when(modified_at("n", revision))
                                .then(Put{.key = "n", .value = value})
                                .commit({.timeout = seconds(3)});
          return done.has_value() && done->succeeded;
        },
        seconds(60)));
  }
};

TEST_F(Failover, DeadEndpointCostsNothing) {
  start(1);
  ClientOptions options;
  for (int i = 0; i < 3; ++i) {
    options.endpoints.insert(options.endpoints.begin(),
                             "127.0.0.1:" + std::to_string(test::free_port()));
  }
  options.endpoints.back() = cluster_->endpoints()[0];
  Client client = unwrap(Client::connect(options));
  const auto began = std::chrono::steady_clock::now();
  unwrap(client.put("k", "v"));
  EXPECT_LT(std::chrono::steady_clock::now() - began, seconds(4));
  Client streaming = unwrap(Client::connect(options));
  RawStream renewals = unwrap(RawClient(streaming).open("/etcdserverpb.Lease/LeaseKeepAlive"));
  etcdserverpb::LeaseKeepAliveRequest request;
  request.set_id(7);
  renewals.send(request.SerializeAsString());
  EXPECT_TRUE(unwrap(renewals.next({}, seconds(10))).has_value());
}

TEST_F(Failover, NobodyThereIsUnavailableAndSurelyNotCarriedOut) {
  Client client =
      unwrap(Client::connect({.endpoints = {"127.0.0.1:" + std::to_string(test::free_port())}}));
  const auto put = client.put("k", "v", {.timeout = milliseconds(500)});
  ASSERT_FALSE(put);
  EXPECT_EQ(put.error().code, Errc::unavailable) << put.error().message;
  const auto renewed = client.renew(1, {.timeout = milliseconds(500)});
  ASSERT_FALSE(renewed);
  EXPECT_EQ(renewed.error().code, Errc::timed_out);
}

// The exit status of a child that runs `check`: 0 if it returns true, 14 (SIGALRM) if it hangs.
template <class Check>
int in_forked_child(Check check) {
  const pid_t child = ::fork();
  if (child == 0) {
    ::alarm(60);
    ::_exit(check() ? 0 : 1);
  }
  int status = -1;
  ::waitpid(child, &status, 0);
  return status;
}

// The child has neither gRPC's threads nor ours, so waiting for them would hang for ever.
TEST_F(Failover, AForkedChildGetsAnErrorAtOnce) {
  start(1);
  Watcher watcher = client().watch({.key = "k"});
  unwrap(watcher.next({}, seconds(30)));
  const auto check = [&] {
    const auto told = [](const auto& result) {
      return !result && result.error().code == Errc::invalid_argument;
    };
    const bool all = told(client().put("k", "v")) && told(watcher.next()) &&
                     told(Client::connect({.endpoints = cluster_->endpoints()}));
    { const Watcher dropped = std::move(watcher); }
    client_.reset();
    return all;
  };
  EXPECT_EQ(in_forked_child(check), 0);
  unwrap(client().put("k", "v"));
}

// gRPC goes on running for a moment after this client, until its next attempt to connect is due.
void use_a_client_in_vain() {
  Client client =
      unwrap(Client::connect({.endpoints = {"127.0.0.1:" + std::to_string(test::free_port())}}));
  EXPECT_FALSE(client.get("k", {.timeout = milliseconds(300)}));
}

bool child_connects_after_a_client(const std::string& binary) {
  const test::EtcdCluster cluster(binary, 1);
  use_a_client_in_vain();
  const auto check = [&] {
    auto client = Client::connect({.endpoints = cluster.endpoints()});
    return client && test::wait_until([&] { return client->put("k", "v").has_value(); });
  };
  return in_forked_child(check) == 0;
}

// This style of death test starts the program anew, so no earlier test has left gRPC running.
TEST_F(Failover, AProcessThatIsForkedAfterItsClientsMayConnect) {
  if (binary_.empty()) GTEST_SKIP() << "no etcd in " CONCLAVE_PEERS_DIR;
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  EXPECT_EXIT(::_exit(child_connects_after_a_client(binary_) ? 0 : 1), ::testing::ExitedWithCode(0),
              "");
}

TEST_F(Failover, AChildThatIsForkedWhileGrpcStillRunsGetsAnError) {
  use_a_client_in_vain();
  grpc_init();
  const std::string endpoint = "127.0.0.1:" + std::to_string(test::free_port());
  const auto is_refused = [&] {
    const auto client = Client::connect({.endpoints = {endpoint}});
    return !client && client.error().code == Errc::invalid_argument;
  };
  EXPECT_EQ(in_forked_child([&] { return is_refused() && in_forked_child(is_refused) == 0; }), 0);
  EXPECT_FALSE(is_refused()) << "the parent goes on";
  grpc_shutdown();
}

TEST_F(Failover, WritesWatchesAndLeasesOutliveEachMember) {
  start(3);
  unwrap(client().grant(seconds(60), 7));
  Watcher watcher = client().watch({.key = "n"});
  EXPECT_EQ(unwrap(watcher.next({}, seconds(30))).kind, WatchNotice::Kind::created);
  int n = 0;
  int seen = 0;
  for (std::size_t member = 0; member < 3; ++member) {
    increment(++n);
    cluster_->kill(member);
    for (int i = 0; i < 5; ++i) increment(++n);
    ASSERT_TRUE(test::wait_until([this] { return client().renew(7).has_value(); }));
    cluster_->start(member);
  }
  std::int64_t last_revision = 0;
  while (seen < n) {
    const WatchNotice notice = unwrap(watcher.next({}, seconds(30)));
    for (const Event& event : notice.events) {
      EXPECT_EQ(event.kv.value, std::to_string(++seen));
      EXPECT_GT(event.kv.mod_revision, last_revision);
      last_revision = event.kv.mod_revision;
    }
  }
}

TEST_F(Failover, FrozenMemberIsLeft) {
  start(3);
  unwrap(client().grant(seconds(60), 7));
  unwrap(client().renew(7));
  Watcher watcher = client().watch({.key = "n"});
  EXPECT_EQ(unwrap(watcher.next({}, seconds(30))).kind, WatchNotice::Kind::created);
  cluster_->pause(0);
  ASSERT_TRUE(test::wait_until([this] { return client().renew(7).has_value(); }));
  increment(1);
  const WatchNotice notice = unwrap(watcher.next({}, seconds(40)));
  EXPECT_EQ(notice.events.at(0).kv.value, "1");
  cluster_->resume(0);
}

}  // namespace
}  // namespace conclave
