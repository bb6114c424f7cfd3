#include <gtest/gtest.h>

#include "conclave/api/rpc.pb.h"

#include "tests/unit/client/core_fixture.h"

namespace conclave::client {
namespace {

using std::chrono::milliseconds;
using Names = std::vector<std::string>;

class DialerTest : public CoreFixture {
 protected:
  void open_without_connections() {
    open({"a:1", "b:1", "c:1"});
    for (const char* endpoint : {"a:1", "b:1", "c:1"}) network_.disconnect(endpoint);
  }
  void put(Duration timeout = 5 * kSecond) {
    core_->put({.key = "k", .value = "v"}, in(timeout), into(put_));
    executor_.run();
  }

  std::optional<Result<PutResult>> put_;
};

TEST_F(DialerTest, ASilentEndpointKeepsNobodyFromTheNext) {
  open_without_connections();
  put();
  EXPECT_EQ(network_.dialed(), Names{"a:1"});
  EXPECT_FALSE(network_.has_call()) << "a write waits for a connection";
  executor_.advance(Dialer::kStagger);
  EXPECT_EQ(network_.dialed(), (Names{"a:1", "b:1"}));
  network_.answer_dial("b:1");
  executor_.run();
  EXPECT_EQ(network_.take_call().endpoint, "b:1");
  // The client remembers which endpoint answered.
  put_.reset();
  network_.answer_dial("a:1");
  put();
  EXPECT_EQ(network_.take_call().endpoint, "b:1");
}

TEST_F(DialerTest, ARefusalIsFollowedByTheNextAtOnce) {
  open_without_connections();
  put();
  network_.answer_dial("a:1", not_sent());
  executor_.run();
  EXPECT_EQ(network_.dialed(), Names{"b:1"});
}

TEST_F(DialerTest, TriesAllAgainUntilTheCallsDeadline) {
  open_without_connections();
  put(3 * kSecond);
  int dials = 0;
  for (Duration waited{}; !put_ && waited < 4 * kSecond; waited += milliseconds(10)) {
    for (const std::string& endpoint : network_.dialed()) {
      network_.answer_dial(endpoint, not_sent());
      ++dials;
    }
    executor_.advance(milliseconds(10));
  }
  ASSERT_TRUE(put_);
  EXPECT_EQ(put_->error().code, Errc::unavailable) << "surely not carried out";
  EXPECT_NE(put_->error().message.find("failed to connect"), std::string::npos);
  EXPECT_GT(dials, 30) << "a store that is back is found within a quarter of a second";
  EXPECT_LT(dials, 100);
  executor_.advance(kSecond);
  EXPECT_EQ(executor_.timers(), 0U) << "nobody waits any more";
}

TEST_F(DialerTest, DialsSeldomInALongOutageButSoonForANewCall) {
  open_without_connections();
  const auto watch = core_->watch({.key = "x"}, [](const WatchNotice&) {});
  const auto refuse_for = [this](Duration time) {
    int dials = 0;
    for (Duration waited{}; waited < time; waited += milliseconds(10)) {
      executor_.advance(milliseconds(10));
      for (const std::string& endpoint : network_.dialed()) {
        network_.answer_dial(endpoint, not_sent());
        dials += endpoint == "a:1" ? 1 : 0;
      }
    }
    return dials;
  };
  EXPECT_GE(refuse_for(5 * kSecond), 19);
  refuse_for(20 * kSecond);
  const int in_a_minute = refuse_for(60 * kSecond);
  EXPECT_GE(in_a_minute, 29);
  EXPECT_LE(in_a_minute, 60);
  for (int i = 0; i < 10; ++i) {
    put_.reset();
    put(milliseconds(300));
    EXPECT_GE(refuse_for(milliseconds(280)), 1);
    refuse_for(milliseconds(100));
  }
}

TEST_F(DialerTest, StreamsWaitForAConnectionToo) {
  open_without_connections();
  std::optional<Result<Renewal>> renewal;
  core_->renew(1, in(10 * kSecond), into(renewal));
  const auto watch = core_->watch({.key = "x"}, [](const WatchNotice&) {});
  executor_.run();
  EXPECT_TRUE(network_.streams().empty());
  executor_.advance(Dialer::kStagger);
  const Instant connected_at = executor_.now();
  network_.answer_dial("b:1");
  executor_.run();
  ASSERT_EQ(network_.streams().size(), 2U);
  for (const auto& stream : network_.streams()) {
    EXPECT_EQ(stream->endpoint, "b:1");
    if (!stream->method.ends_with("LeaseKeepAlive")) continue;
    etcdserverpb::LeaseKeepAliveResponse reply;
    reply.set_id(1);
    reply.set_ttl(10);
    stream->reply(reply);
  }
  executor_.run();
  ASSERT_TRUE(renewal && *renewal);
  EXPECT_EQ((*renewal)->sent_at, connected_at) << "it counts from when it could be sent";
}

}  // namespace
}  // namespace conclave::client
