// A client that knows one address for several members.

#include <algorithm>
#include <deque>
#include <functional>
#include <optional>

#include <gtest/gtest.h>

#include "conclave/api/rpc.pb.h"

#include "tests/unit/client/core_fixture.h"

namespace conclave::client {
namespace {

using std::chrono::milliseconds;

class ConnectionsTest : public CoreFixture {
 protected:
  static constexpr char kAddress[] = "all:1";
  static constexpr Duration kStep = milliseconds(10);

  void SetUp() override { open({kAddress}); }

  static CallStatus timeout() { return {kDeadlineExceeded, "Deadline Exceeded"}; }
  int abandoned() { return network_.abandoned(kAddress); }

  // Starts a write, and returns the call that carries it.
  test::FakeNetwork::Call put(Duration time = 5 * kSecond) {
    core_->put({.key = "k"}, in(time), into(puts_.emplace_back()));
    executor_.run();
    return network_.take_call();
  }
  void end(test::FakeNetwork::Call call, const CallStatus& status) {
    call.answer(status);
    executor_.run();
  }
  void renew() {
    core_->renew(1, in(10 * kSecond), into(renewals_.emplace_back()));
    executor_.run();
  }
  void answer_renewal() {
    etcdserverpb::LeaseKeepAliveResponse reply;
    reply.set_id(1);
    reply.set_ttl(10);
    network_.stream().reply(reply);
    executor_.run();
  }
  void watch() {
    watch_ = core_->watch({.key = "x"}, [](const WatchNotice&) {});
    executor_.run();
    etcdserverpb::WatchResponse created;
    created.set_created(true);
    created.set_watch_id(1);
    network_.stream().reply(created);
    executor_.run();
  }
  void for_each_step(Duration time, const std::function<void()>& act) {
    for (const Instant until = in(time); executor_.now() < until; executor_.advance(kStep)) act();
  }

  std::deque<std::optional<Result<PutResult>>> puts_;
  std::deque<std::optional<Result<Renewal>>> renewals_;
  std::unique_ptr<WatchHandle> watch_;
};

TEST_F(ConnectionsTest, AWriteRefusedForWantOfALeaderWaitsForANewConnection) {
  network_.require_dials();
  end(put(), no_leader());
  executor_.advance(milliseconds(100));
  EXPECT_FALSE(network_.has_call());
  network_.answer_dial(kAddress);
  executor_.run();
  const auto again = network_.take_call();
  EXPECT_EQ(again.connection, 1);
  end(again, {});
  EXPECT_TRUE(puts_[0].value());
}

TEST_F(ConnectionsTest, OtherFailuresKeepTheConnection) {
  end(put(), {3, "etcdserver: key is not provided"});
  end(put(), {kUnavailable, "etcdserver: leader changed"});
  end(put(), {8, "etcdserver: too many requests"});
  EXPECT_EQ(abandoned(), 0);
}

TEST_F(ConnectionsTest, CallsOnTheOldConnectionKeepTheirOutcomesAndSpareTheNewOne) {
  const auto succeeds = put();
  const auto times_out = put();
  const auto is_refused = put();
  end(put(), no_leader());
  executor_.advance(2 * kSecond);
  end(network_.take_call(), {});
  ASSERT_EQ(abandoned(), 1);

  end(succeeds, {});
  end(times_out, timeout());
  EXPECT_TRUE(puts_[0].value());
  EXPECT_EQ(puts_[1].value().error().code, Errc::unknown_outcome);
  end(is_refused, no_leader());
  executor_.advance(kSecond);
  EXPECT_EQ(network_.calls(), 1U) << "only the refused write is sent again";
  EXPECT_EQ(abandoned(), 1);
}

TEST_F(ConnectionsTest, ACallWithoutAnAnswerTakesTheWatchesToANewConnection) {
  watch();
  const auto call = put(2 * kSecond);
  executor_.advance(2 * kSecond);
  end(call, timeout());
  executor_.advance(milliseconds(100));
  EXPECT_FALSE(network_.streams()[0]->alive());
  EXPECT_EQ(network_.stream().connection, 1);
  EXPECT_EQ(put().connection, 1);
}

TEST_F(ConnectionsTest, ADeadlineThatTheTransportMissesCountsToo) {
  put(2 * kSecond);
  executor_.advance(3 * kSecond);
  EXPECT_EQ(abandoned(), 1);
}

TEST_F(ConnectionsTest, ShortTimeoutsAddUp) {
  for (int i = 0; i < 4; ++i) {
    const auto call = put(milliseconds(300));
    EXPECT_EQ(call.connection, 0);
    executor_.advance(milliseconds(300));
    end(call, timeout());
  }
  EXPECT_EQ(abandoned(), 1);
}

TEST_F(ConnectionsTest, ASlowCallThatSucceedsKeepsTheConnection) {
  const auto call = put(60 * kSecond);
  executor_.advance(50 * kSecond);
  end(call, {});
  EXPECT_EQ(abandoned(), 0);
}

TEST_F(ConnectionsTest, SlowCallsAmongAnsweredOnesSeldomCostAConnection) {
  for (int i = 0; i < 30; ++i) {
    const auto slow = put(kSecond);
    executor_.advance(milliseconds(500));
    end(put(), {});
    executor_.advance(milliseconds(500));
    end(slow, timeout());
  }
  EXPECT_EQ(abandoned(), 3);
}

TEST_F(ConnectionsTest, ACallThatNamesItsEndpointKeepsTheConnection) {
  core_->caller().call({.method = "/a/b", .message = "", .deadline = in(kSecond), .endpoint = 0},
                       [](const Result<std::string>&) {});
  end(network_.take_call(), no_leader());
  EXPECT_EQ(abandoned(), 0);
}

TEST_F(ConnectionsTest, AClientThatOnlyWatchesLeavesAMemberWithoutALeader) {
  watch();
  network_.stream().close(no_leader());
  executor_.advance(milliseconds(100));
  EXPECT_EQ(network_.stream().connection, 1);
  executor_.advance(5 * kSecond);
  EXPECT_EQ(network_.stream().connection, 2) << "the watch was not confirmed in time";
}

// A session with a TTL of 10 s has 5.6 s for a renewal.
TEST_F(ConnectionsTest, ARenewalIsInTimeAlthoughEightNewConnectionsReachTheFrozenMember) {
  network_.require_dials();
  const Instant began = executor_.now();
  renew();
  while (network_.dialed().size() < std::size_t{Dialer::kOpenDialsMax}) executor_.advance(kStep);
  network_.answer_dial(kAddress, not_sent());
  executor_.advance(milliseconds(500));
  ASSERT_EQ(network_.dialed().size(), std::size_t{Dialer::kOpenDialsMax});
  network_.answer_dial(kAddress);
  executor_.run();
  answer_renewal();
  EXPECT_TRUE(renewals_[0].value());
  EXPECT_LT(executor_.now() - began, milliseconds(5000));
}

TEST_F(ConnectionsTest, ARenewalIsInTimeAlthoughTenNewConnectionsReachTheMemberWithoutALeader) {
  renew();
  for_each_step(milliseconds(4500), [this] {
    if (network_.has_stream() && network_.stream().connection <= 10) {
      network_.stream().close(no_leader());
    } else if (network_.has_stream() && !renewals_[0]) {
      answer_renewal();
    }
  });
  EXPECT_TRUE(renewals_[0].value());
}

TEST_F(ConnectionsTest, ConnectionsAreFewWhileNoMemberHasALeader) {
  watch();
  const auto refuse_all = [this] {
    if (network_.has_stream()) network_.stream().close(no_leader());
    core_->get({.key = "k"}, in(milliseconds(100)), [](const Result<GetResult>&) {});
    while (network_.has_call()) network_.take_call().answer(no_leader());
  };
  for_each_step(5 * kSecond, refuse_all);
  EXPECT_GE(abandoned(), 20);
  EXPECT_LE(abandoned(), 25);
  for_each_step(20 * kSecond, refuse_all);
  const int before = abandoned();
  for_each_step(20 * kSecond, refuse_all);
  EXPECT_GE(abandoned() - before, 9);
  EXPECT_LE(abandoned() - before, 20);
}

TEST_F(ConnectionsTest, OpenAttemptsAreFewWhileAllMembersAreFrozen) {
  network_.disconnect(kAddress);
  watch_ = core_->watch({.key = "x"}, [](const WatchNotice&) {});
  executor_.advance(milliseconds(900));
  EXPECT_EQ(network_.dialed().size(), 1U) << "the endpoint may only be far away";
  executor_.advance(600 * kSecond);
  EXPECT_EQ(network_.dialed().size(), std::size_t{Dialer::kOpenDialsMax});
  watch_.reset();
  EXPECT_EQ(executor_.timers(), 0U);
}

TEST_F(ConnectionsTest, AnEndpointAmongSeveralGetsANewConnectionOnlyAfterTheTimeOfAnElection) {
  open({"a:1", "b:1"});
  const auto refuse_all = [this] {
    core_->get({.key = "k"}, in(milliseconds(100)), [](const Result<GetResult>&) {});
    executor_.run();
    while (network_.has_call()) network_.take_call().answer(no_leader());
  };
  for_each_step(milliseconds(1900), refuse_all);
  EXPECT_EQ(network_.abandoned("a:1") + network_.abandoned("b:1"), 0);
  for_each_step(milliseconds(300), refuse_all);
  EXPECT_EQ(network_.abandoned("a:1"), 1);
  EXPECT_EQ(network_.abandoned("b:1"), 1);
}

TEST_F(ConnectionsTest, AWatchThatIsMovedAgainAndAgainStaysLongerEachTime) {
  watch();
  // Lets a write time out after `time`, and confirms the watch if it has moved.
  const auto moves_after = [this](Duration time) {
    while (network_.has_call()) network_.take_call();  // the watch asks for the version
    const std::size_t before = network_.streams().size();
    const auto call = put(time);
    executor_.advance(time);
    end(call, timeout());
    executor_.advance(milliseconds(100));
    if (network_.streams().size() == before) return false;
    etcdserverpb::WatchResponse created;
    created.set_created(true);
    created.set_watch_id(1);
    network_.stream().reply(created);
    executor_.run();
    return true;
  };
  EXPECT_TRUE(moves_after(3 * kSecond));
  EXPECT_TRUE(moves_after(3 * kSecond));
  EXPECT_TRUE(moves_after(3 * kSecond));
  EXPECT_FALSE(moves_after(3 * kSecond)) << "the stream stays for 4 s";
  EXPECT_TRUE(moves_after(3 * kSecond));
  EXPECT_TRUE(moves_after(70 * kSecond));
  EXPECT_TRUE(moves_after(3 * kSecond)) << "the stays have begun anew";
}

}  // namespace
}  // namespace conclave::client
