// Networks that carry heartbeats but not all entries, and callers that may be copies.
#include <array>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "conclave/api/stall.h"
#include "conclave/transport/copies.h"

#include "tests/sim/cluster/stage.h"

namespace conclave::sim {
namespace {

using namespace std::chrono_literals;

class PathsTest : public testing::Test {
 protected:
  void SetUp() override { ASSERT_TRUE(stage_.grant(first_, 1, 600)); }
  void TearDown() override { EXPECT_EQ(stage_.violations(), ""); }

  static void put_long(SimNode& node, std::size_t bytes = 3000) {
    etcdserverpb::PutRequest request;
    request.set_key("long");
    request.set_value(std::string(bytes, 'x'));
    node.call<etcdserverpb::PutRequest, etcdserverpb::PutResponse>(request,
                                                                   [](auto, const auto&) {});
  }
  void hold_entries_of(const SimNode& node) {
    for (SimNode* other : stage_.cluster().nodes())
      network_.stall(node.id(), other->id(), SimNetwork::Lane::bulk);
  }
  std::string stall_of(SimNode& node) {
    return std::string(api::stall_in(
        stage_.call<etcdserverpb::StatusRequest, etcdserverpb::StatusResponse>(node, {}).response));
  }
  raft::Term elections() const { return first_.replica()->raft().term() - first_term_; }

  Stage stage_{1};
  SimNetwork& network_ = stage_.cluster().network();
  SimNode& first_ = stage_.leader();
  SimNode& second_ = stage_.follower(0);
  SimNode& third_ = stage_.follower(1);
  const raft::Term first_term_ = first_.replica()->raft().term();
};

TEST_F(PathsTest, ALeaderWhoseEntriesAreLostIsReplacedInOneElection) {
  network_.narrow(first_.id(), true);
  put_long(first_);
  stage_.run_for(2500ms);
  EXPECT_TRUE(stage_.renew(second_, 1));
  stage_.run_for(60s);
  EXPECT_EQ(elections(), 1U);
}

TEST_F(PathsTest, ALeaderThatGetsNoLongWriteIsReplaced) {
  network_.narrow(first_.id(), true);
  put_long(second_);
  stage_.run_for(3800ms);
  EXPECT_FALSE(first_.leads());
  EXPECT_TRUE(stage_.renew(second_, 1));
}

TEST_F(PathsTest, TheFormerLeaderWaitsIfItsSuccessorMissesTheCall) {
  hold_entries_of(first_);
  ASSERT_TRUE(stage_.run_until([&] { return !first_.leads(); }));
  stage_.isolate(first_);
  EXPECT_FALSE(stage_.run_until(
      [&] { return first_.replica()->raft().role() != raft::Role::follower; }, 3500ms));
}

TEST_F(PathsTest, AFollowerWhoseWritesAreLostSaysSoAndCausesNoElection) {
  network_.narrow(second_.id(), true);
  for (int write = 0; write < 10; ++write) {
    put_long(second_);
    stage_.run_for(2s);
  }
  EXPECT_THAT(stall_of(second_), testing::HasSubstr("its writes to the Raft leader"));
  EXPECT_EQ(stall_of(first_) + stall_of(third_), "");
  stage_.cluster().heal();
  stage_.run_for(4s);
  EXPECT_EQ(stall_of(second_), "");
  EXPECT_EQ(elections(), 0U);
}

TEST_F(PathsTest, WhereAllPathsAreBrokenElectionsAreRareAndAllMembersSaySo) {
  for (SimNode* node : stage_.cluster().nodes()) hold_entries_of(*node);
  stage_.run_for(18s);
  for (SimNode* node : stage_.cluster().nodes()) EXPECT_NE(stall_of(*node), "");
  stage_.run_for(275s);
  EXPECT_LE(elections(), 12U);
}

TEST_F(PathsTest, WhereAllPathsAreNarrowEachMemberIsTriedOnce) {
  for (SimNode* node : stage_.cluster().nodes()) network_.narrow(node->id(), true);
  for (int write = 0; write < 25; ++write) {
    put_long(stage_.cluster().leader() != nullptr ? *stage_.cluster().leader() : first_);
    stage_.run_for(1s);
  }
  EXPECT_LE(elections(), 4U);
}

TEST_F(PathsTest, ALeaderStaysIfTheOthersAreNoMajority) {
  third_.kill();
  hold_entries_of(first_);
  stage_.run_for(10s);
  EXPECT_EQ(elections(), 0U);
  for (SimNode* node : {&first_, &second_})
    EXPECT_THAT(stall_of(*node), testing::HasSubstr("no majority"));
}

TEST_F(PathsTest, SlowDisksCauseNeitherAnElectionNorAStall) {
  for (int round = 0; round < 10; ++round) {
    for (SimNode* node : {&second_, &third_}) node->hang_log(true);
    put_long(second_);
    stage_.run_for(4s);
    EXPECT_EQ(stall_of(first_) + stall_of(second_), "");
    for (SimNode* node : {&second_, &third_}) node->hang_log(false);
    stage_.run_for(200ms);
  }
  EXPECT_EQ(elections(), 0U);
}

TEST_F(PathsTest, ALongValueOnASlowLinkCausesNoElection) {
  hold_entries_of(first_);
  put_long(first_, 1'000'000);
  for (int piece = 0; piece < 20; ++piece) {
    stage_.run_for(1s);
    for (SimNode* node : {&second_, &third_}) node->piece_arrived(first_.id());
    EXPECT_EQ(stall_of(first_) + stall_of(second_), "");
  }
  EXPECT_EQ(elections(), 0U);
}

TEST_F(PathsTest, ALinkThatHidesPiecesGetsTimeForTheLength) {
  for (SimNode* node : {&second_, &third_}) first_.hide_pieces(node->id());
  hold_entries_of(first_);
  put_long(first_, 250'000);
  stage_.run_for(9s);
  EXPECT_EQ(elections(), 0U);
  stage_.run_for(2s);
  EXPECT_EQ(elections(), 1U);
}

TEST_F(PathsTest, AWriteThatTimesOutOnSuchALinkKeepsItsTime) {
  for (SimNode* node : {&second_, &third_}) {
    node->hide_pieces(first_.id());
    network_.stall(node->id(), first_.id(), SimNetwork::Lane::bulk);
    put_long(*node, 1'000'000);
  }
  stage_.run_for(25s);
  EXPECT_EQ(elections(), 0U);
}

TEST(Copies, OnlyAnEchoAfterTheCallTellsACopyFromARestart) {
  using enum transport::Copies::Verdict;
  transport::Copies copies;
  const std::array open{transport::LinkEnd{.run = 1, .host = "a", .is_dialled = true}};
  EXPECT_EQ(copies.judge({2, "b"}, {}, 10), member) << "it may have moved";
  EXPECT_EQ(copies.judge({1, "nat"}, open, 10), member);
  EXPECT_EQ(copies.judge({2, "a"}, open, 10), other_process);
  copies.echoed(9);
  EXPECT_EQ(copies.judge({2, "a"}, open, 1000), other_process);
  copies.echoed(10);
  EXPECT_EQ(copies.judge({2, "a"}, open, 1001), copy);
  copies.dialled();
  EXPECT_EQ(copies.judge({2, "a"}, open, 1002), other_process);
}

TEST(Copies, TheHostsTellProcessesWithTheSameRunApart) {
  using enum transport::Copies::Verdict;
  transport::Copies copies;
  const std::array<transport::LinkEnd, 3> open{
      {{.host = "a", .is_dialled = true}, {.host = "a"}, {.host = "b"}}};
  EXPECT_EQ(copies.judge(open[1], open, 1), member);
  EXPECT_EQ(copies.judge(open[2], open, 1), other_host);
}

}  // namespace
}  // namespace conclave::sim
