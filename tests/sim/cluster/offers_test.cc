// Whole members, of which a follower knows of a commit before its leader does.
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>

#include <gtest/gtest.h>

#include "tests/sim/cluster/stage.h"

namespace conclave::sim {
namespace {

using namespace std::chrono_literals;

class FollowerAhead : public testing::Test {
 protected:
  void SetUp() override {
    stage_.run_for(1s);
    ASSERT_TRUE(stage_.settles());
  }
  void TearDown() override { EXPECT_EQ(stage_.violations(), ""); }

  SimNetwork& network() { return stage_.cluster().network(); }
  // Forwarded writes still reach the leader, since they travel in the other lane.
  void delay_acknowledgements(Duration delay) {
    for (const SimNode* follower : {&first_, &second_}) {
      network().stall(follower->id(), leader_.id(), SimNetwork::Lane::control);
    }
    stage_.world().after(delay, [this] { network().join_all(); });
  }
  void begin_read(SimNode& node) {
    etcdserverpb::RangeRequest request;
    request.set_key("k");
    node.call<etcdserverpb::RangeRequest, etcdserverpb::RangeResponse>(
        request, [this](std::optional<api::Refusal> refusal, const auto& response) {
          read_ = refusal ? "refused" : response.kvs().empty() ? "" : response.kvs(0).value();
        });
  }
  std::string await_read() {
    stage_.run_until([this] { return read_.has_value(); });
    return read_.value_or("no answer");
  }
  bool set_alarm(etcdserverpb::AlarmRequest::AlarmAction action) {
    etcdserverpb::AlarmRequest request;
    request.set_action(action);
    request.set_alarm(etcdserverpb::NOSPACE);
    request.set_memberid(first_.id());
    return stage_.call<etcdserverpb::AlarmRequest, etcdserverpb::AlarmResponse>(first_, request).ok;
  }

  Stage stage_{1};
  SimNode& leader_ = stage_.leader();
  SimNode& first_ = stage_.follower(0);
  SimNode& second_ = stage_.follower(1);
  std::optional<std::string> read_;
};

TEST_F(FollowerAhead, ItsWriteSurvivesAPowerCutOfAllMembers) {
  network().cut(leader_.id(), second_.id());
  delay_acknowledgements(500ms);
  ASSERT_GT(stage_.put(first_, "k", "answered"), 0);
  ASSERT_LT(leader_.replica()->raft().log().committed(), first_.replica()->state().applied_index());
  for (SimNode* node : {&leader_, &first_, &second_}) node->power_cut();
  leader_.start();
  second_.start();
  begin_read(stage_.leader());
  EXPECT_EQ(await_read(), "answered");
}

// The follower confirms the leader's round, but its acknowledgement of the write is lost.
TEST_F(FollowerAhead, AReadAtTheLeaderSeesItsWrite) {
  network().cut(leader_.id(), second_.id());
  network().stall(leader_.id(), first_.id(), SimNetwork::Lane::bulk);
  ASSERT_EQ(stage_.cluster().ledger().last_index(), leader_.replica()->raft().log().last_index());
  stage_.world().after(20ms, [this] {
    network().cut(first_.id(), leader_.id());
    network().release(leader_.id(), first_.id());
  });
  ASSERT_GT(stage_.put(first_, "k", "answered"), 0);
  network().stall(leader_.id(), first_.id(), SimNetwork::Lane::bulk);
  network().join(first_.id(), leader_.id());
  begin_read(leader_);
  stage_.run_for(200ms);
  network().join_all();
  EXPECT_EQ(await_read(), "answered");
}

TEST_F(FollowerAhead, AReadOfAnOfferThatIsLostIsRepeatedWithTheNextLeader) {
  for (const SimNode* follower : {&first_, &second_}) {
    network().stall(leader_.id(), follower->id(), SimNetwork::Lane::bulk);
  }
  etcdserverpb::PutRequest request;
  request.set_key("k");
  request.set_value("lost");
  for (int i = 0; i < 10; ++i) {
    leader_.call<etcdserverpb::PutRequest, etcdserverpb::PutResponse>(request,
                                                                      [](auto, const auto&) {});
  }
  stage_.run_for(50ms);
  begin_read(first_);
  stage_.run_for(50ms);
  ASSERT_FALSE(read_);
  leader_.kill();
  EXPECT_EQ(await_read(), "");
}

TEST_F(FollowerAhead, TheLeaderJudgesNoWriteByAnAlarmThatWasCleared) {
  ASSERT_TRUE(set_alarm(etcdserverpb::AlarmRequest::ACTIVATE));
  ASSERT_TRUE(stage_.settles());
  delay_acknowledgements(200ms);
  ASSERT_TRUE(set_alarm(etcdserverpb::AlarmRequest::DEACTIVATE));
  EXPECT_GT(stage_.put(first_, "k", "v"), 0);
}

}  // namespace
}  // namespace conclave::sim
