#include <chrono>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "conclave/client/client.h"
#include "conclave/election/election.h"

#include "tests/support/conclave_cluster.h"
#include "tests/support/test_namespace.h"

namespace conclave {
namespace {

using namespace std::chrono_literals;

class ChangingMembersTest : public ::testing::Test {
 protected:
  void SetUp() override { ASSERT_TRUE(cluster_.wait_until_ready()) << cluster_.recent_output(); }

  // Waits for a renewal that was sent after this call began.
  static bool is_renewed(Client& client, const Session& session) {
    return test::wait_until([&] { return client.renew(session.lease()).has_value(); });
  }
  static void expect_event(Client& writer, Watcher& watcher, const std::string& value) {
    ASSERT_TRUE(test::wait_until([&] { return writer.put("k", value).has_value(); }));
    for (;;) {
      const Result<WatchNotice> notice = watcher.next({}, 60s);
      ASSERT_TRUE(notice) << notice.error().message;
      ASSERT_NE(notice->kind, WatchNotice::Kind::compacted);
      if (!notice->events.empty() && notice->events.back().kv.value == value) return;
    }
  }

  test::ConclaveCluster cluster_{3};
};

TEST_F(ChangingMembersTest, AutoSyncKeepsLeadershipWhenTheOnlyConfiguredMemberDies) {
  const std::size_t known = cluster_.wait_for_leader();
  test::confine_team(cluster_.endpoints(), "team/");
  Client client = Client::connect({.endpoints = {cluster_.endpoint(known)},
                                   .user = "team",
                                   .password = test::kTestPassword,
                                   .key_namespace = "team/",
                                   .auto_sync_interval = 1h})
                      .value();
  Session session = Session::open(client, {.ttl = 20s}).value();
  Leadership term = Election(session, "e").campaign("me").value();
  ASSERT_TRUE(test::wait_until([&] { return client.endpoints().size() == 3; }));
  cluster_.kill(known);
  EXPECT_TRUE(is_renewed(client, session));
  EXPECT_TRUE(test::wait_until([&] { return term.proclaim("still me").has_value(); }));
  EXPECT_TRUE(term.valid());
  EXPECT_EQ(client.endpoints().front(), cluster_.endpoint(known));
}

TEST_F(ChangingMembersTest, AClientLeavesAFrozenMemberAndReturnsToIt) {
  const std::size_t known = cluster_.wait_for_follower();
  const std::uint64_t known_id = cluster_.status(known).value().header().member_id();
  Client client =
      Client::connect({.endpoints = {cluster_.endpoint(known)}, .auto_sync_interval = 1s}).value();
  const Session session = Session::open(client, {.ttl = 20s}).value();
  ASSERT_TRUE(test::wait_until([&] { return client.endpoints().size() == 3; }));
  const auto renews_at_known = [&](bool expected) {
    const Result<Renewal> renewal = client.renew(session.lease());
    return renewal && (renewal->header.member_id == known_id) == expected;
  };
  cluster_.pause(known);
  EXPECT_TRUE(test::wait_until([&] { return renews_at_known(false); }));
  cluster_.resume(known);
  EXPECT_TRUE(test::wait_until([&] { return renews_at_known(true); }));
}

TEST_F(ChangingMembersTest, ClientsKeepWorkingAfterEveryMemberIsReplaced) {
  const ClientOptions options{.endpoints = {cluster_.endpoint(0)}, .auto_sync_interval = 200ms};
  Client idle = Client::connect(options).value();
  Client busy = Client::connect(options).value();
  const Session session = Session::open(busy, {.ttl = 20s}).value();
  Watcher watcher = busy.watch({.key = "k", .start_revision = 1});
  for (std::size_t former = 0; former < 3; ++former) {
    const Result<std::size_t> added = cluster_.add(/*learner=*/false);
    ASSERT_TRUE(added) << added.error().message;
    ASSERT_TRUE(cluster_.wait_until_ready()) << cluster_.recent_output();
    ASSERT_TRUE(cluster_.client().set_endpoints({cluster_.endpoint(*added)}));
    ASSERT_TRUE(cluster_.make_leader(*added));
    const auto has_learned = [&](const Client& client) {
      return std::ranges::count(client.endpoints(), "http://" + cluster_.endpoint(*added)) == 1;
    };
    ASSERT_TRUE(test::wait_until([&] { return has_learned(idle) && has_learned(busy); }));
    const Result<void> removed =
        cluster_.remove(cluster_.status(former).value().header().member_id());
    ASSERT_TRUE(removed) << removed.error().message;
    cluster_.kill(former);
  }
  expect_event(idle, watcher, "after");
  EXPECT_TRUE(is_renewed(busy, session));
  EXPECT_TRUE(test::wait_until([&] { return idle.endpoints().size() == 4; }));
}

TEST_F(ChangingMembersTest, ASessionAndAWatchGoOnAtNewEndpoints) {
  const std::size_t first = cluster_.wait_for_follower();
  Client client = Client::connect({.endpoints = {cluster_.endpoint(first)}}).value();
  const Session session = Session::open(client, {.ttl = 20s}).value();
  Watcher watcher = client.watch({.key = "k", .start_revision = 1});
  expect_event(client, watcher, "before");
  EXPECT_THAT(client.set_endpoints({"nowhere"}).error().message, testing::HasSubstr("nowhere"));
  const std::vector<std::string> others{cluster_.endpoint((first + 1) % 3),
                                        cluster_.endpoint((first + 2) % 3)};
  ASSERT_TRUE(client.set_endpoints(others));
  EXPECT_EQ(client.endpoints(), others);
  cluster_.kill(first);
  expect_event(client, watcher, "after");
  EXPECT_TRUE(is_renewed(client, session));
}

}  // namespace
}  // namespace conclave
