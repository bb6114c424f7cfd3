// Followers that commit by themselves, and reads that the leader confirms without a round.
#include <algorithm>
#include <cstddef>
#include <set>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "tests/unit/raft/post.h"
#include "tests/unit/raft/test_group.h"

namespace conclave::raft {
namespace {

// Node 1 leads, and all nodes have applied its first entry, at index 2.
class Offers : public testing::Test {
 protected:
  void SetUp() override { found({1, 2, 3}); }

  void found(const std::set<NodeId>& voters) {
    post_ = Post(voters, [](Options& options) {
      options.answers_commit_notices = false;
      options.step_down_on_removal = false;
    });
    post_[1].campaign();
    post_.settle();
    post_.take_delivered();
  }

  static bool is_no_acknowledgement(const Message& message) {
    return message.kind != MessageKind::append_response;
  }
  static Post::May among(const std::set<NodeId>& nodes) {
    return [nodes](const Message& message) {
      return nodes.contains(message.from) && nodes.contains(message.to);
    };
  }
  static Post::May one_way(NodeId from, NodeId to) {
    return [=](const Message& message) { return message.from == from && message.to == to; };
  }

  // The leader gets no acknowledgement of the entry, so only an offer can commit it.
  void write_unacknowledged(const std::string& payload) {
    ASSERT_TRUE(post_[1].propose({payload}));
    post_.settle(is_no_acknowledgement);
  }
  // Only nodes 1 and 2 get the entry, and only node 2 may learn that it is committed.
  void write_to_second(const std::string& payload) {
    ASSERT_TRUE(post_[1].propose({payload}));
    post_.settle(one_way(1, 2));
    lose_all();
  }
  void propose_change(const ConfigChange& change) {
    ASSERT_TRUE(post_[1].propose_config_change(change));
  }
  void lose_all() {
    post_.lose([](const Message&) { return true; });
  }
  bool wins(NodeId candidate, NodeId voter) {
    post_[voter].forget_leader();
    post_[candidate].campaign();
    post_.settle(among({candidate, voter}));
    return post_[candidate].role() == Role::leader;
  }
  bool has_applied(NodeId id, const std::string& payload) {
    return std::ranges::contains(post_.applied(id), payload);
  }
  // Whether the follower's read gets its index without a round of heartbeats.
  bool reads_at_once(NodeId follower) {
    const std::size_t before = post_.reads(follower).size();
    EXPECT_TRUE(post_[follower].read_index("read " + std::to_string(++reads_)));
    post_.settle([](const Message& message) {
      return message.kind == MessageKind::read_index ||
             message.kind == MessageKind::read_index_response;
    });
    return post_.reads(follower).size() > before;
  }
  // Node 2 has lost its vote, but still has its log.
  void take_vote_of_second() {
    InitialState state = with_log(first_state({1, 2, 3}), {2});
    state.entries.front().payload.clear();
    state.voteless = true;
    post_.start(2, state);
  }

  Post post_{{}};
  int reads_ = 0;
};

TEST_F(Offers, AFollowerCommitsBeforeTheLeader) {
  write_unacknowledged("x");
  EXPECT_TRUE(has_applied(2, "x"));
  EXPECT_TRUE(has_applied(3, "x"));
  EXPECT_FALSE(has_applied(1, "x"));
  post_.settle();
  EXPECT_TRUE(has_applied(1, "x"));
}

TEST_F(Offers, AnOfferTakesThePlaceOfTheNotice) {
  ASSERT_TRUE(post_[1].propose({"x"}));
  post_.settle();
  const std::vector<Message> delivered = post_.take_delivered();
  EXPECT_EQ(std::ranges::count(delivered, 2U, &Message::to), 2) << "the entry and the offer";
  EXPECT_EQ(std::ranges::count(delivered, 2U, &Message::from), 1) << "the acknowledgement";
}

TEST_F(Offers, TwoVotersUseThemAndFourOrFiveDoNot) {
  for (const std::set<NodeId>& voters : {std::set<NodeId>{1, 2}, {1, 2, 3, 4}, {1, 2, 3, 4, 5}}) {
    found(voters);
    write_unacknowledged("x");
    EXPECT_EQ(has_applied(2, "x"), voters.size() == 2);
    EXPECT_EQ(reads_at_once(2), voters.size() == 2);
    post_.settle();
    EXPECT_TRUE(has_applied(2, "x"));
  }
}

TEST_F(Offers, ALeaderThatCrashesBeforeItsSyncHasOfferedNothing) {
  post_.hold_disk(1);
  write_to_second("lost");
  write_to_second("lost as well");
  EXPECT_EQ(post_[2].log().committed(), 2U);
  post_.restart(1);
  ASSERT_TRUE(wins(3, 1));
  post_.tick({3}, 2);
  EXPECT_EQ(post_.applied(2), post_.applied(3));
}

TEST_F(Offers, ALeaderOffersOnlyWhatItHasSynced) {
  Node& leader = post_[1];
  ASSERT_TRUE(leader.propose({"synced"}));
  const Ready first = leader.take_ready();
  ASSERT_TRUE(leader.propose({"on its way"}));
  static_cast<void>(leader.take_ready());
  leader.persisted(first.number);
  const std::vector<Message> offers = leader.take_ready().messages;
  ASSERT_EQ(offers.size(), 2U);
  EXPECT_EQ(offers.front().offer, 3U);
}

TEST_F(Offers, AWriteOutlivesALeaderThatCrashesBeforeItsCommit) {
  write_to_second("x");
  ASSERT_TRUE(has_applied(2, "x"));
  post_.restart(1);
  post_.stop(2);
  EXPECT_FALSE(wins(3, 1));
  ASSERT_TRUE(wins(1, 3));
  EXPECT_TRUE(has_applied(3, "x"));
}

TEST_F(Offers, AFollowerThatCrashesBeforeItsSyncHasCommittedNothing) {
  post_.hold_disk(2);
  write_to_second("lost");
  EXPECT_EQ(post_[2].log().committed(), 2U);
  post_.restart(2);
  ASSERT_TRUE(wins(3, 2));
  post_.tick({3}, 2);
  EXPECT_FALSE(has_applied(1, "lost"));
}

TEST_F(Offers, AFollowerCommitsWhenItsSyncEnds) {
  post_.hold_disk(2);
  write_to_second("x");
  post_.hold_disk(2, false);
  post_.settle(among({}));
  EXPECT_TRUE(has_applied(2, "x"));
}

TEST_F(Offers, AWriteOutlivesAFollowerThatCrashesBeforeItsAcknowledgement) {
  write_to_second("x");
  ASSERT_TRUE(has_applied(2, "x"));
  post_.restart(2);
  post_.stop(1);
  EXPECT_FALSE(wins(3, 2));
  ASSERT_TRUE(wins(2, 3));
  EXPECT_TRUE(has_applied(3, "x"));
}

TEST_F(Offers, AFollowerThatForgetsAnOfferInACrashCatchesUp) {
  post_.hold_disk(2);
  ASSERT_TRUE(post_[1].propose({"x"}));
  post_.settle();
  post_.restart(2);
  post_.tick({1}, 2);
  EXPECT_TRUE(has_applied(2, "x"));
}

// The new leader's entry takes the index that the old leader had offered.
TEST_F(Offers, AnOfferEndsWithItsTerm) {
  post_.hold_disk(2);
  write_to_second("x");
  post_[2].step({.from = 3,
                 .to = 2,
                 .term = 3,
                 .log_index = 2,
                 .log_term = 2,
                 .entries = {{.term = 3, .index = 3, .payload = "y"}}});
  post_.hold_disk(2, false);
  post_.settle(among({}));
  EXPECT_EQ(post_[2].log().committed(), 2U);
}

// Node 2 has an entry of term 2 at index 3, which the leader of term 3 has replaced.
TEST_F(Offers, AnOfferCoversOnlyEntriesThatAreKnownToMatch) {
  post_.hold_disk(1);
  write_to_second("replaced");
  post_[2].step({.from = 3, .to = 2, .term = 3, .log_index = 2, .log_term = 2, .offer = 3});
  EXPECT_EQ(post_[2].log().committed(), 2U);
}

TEST_F(Offers, TheLeadershipMovesToAFollowerThatIsAheadOfTheLeader) {
  write_to_second("x");
  ASSERT_TRUE(post_[1].transfer_leadership(2));
  post_.tick({1}, 2);
  ASSERT_EQ(post_[2].role(), Role::leader);
  for (const NodeId id : {1U, 2U, 3U}) EXPECT_TRUE(has_applied(id, "x"));
  ASSERT_TRUE(post_[2].propose({"y"}));
  post_.settle(is_no_acknowledgement);
  EXPECT_TRUE(has_applied(1, "y"));
}

TEST_F(Offers, ANewLeaderFirstCommitsAnEntryOfItsTerm) {
  post_[3].forget_leader();
  post_[2].campaign();
  post_.settle([](const Message& message) { return message.kind != MessageKind::append; });
  ASSERT_EQ(post_[2].role(), Role::leader);
  lose_all();
  post_.tick({2}, 1, is_no_acknowledgement);
  ASSERT_TRUE(post_[2].propose({"x"}));
  post_.settle(is_no_acknowledgement);
  EXPECT_EQ(post_[3].log().committed(), 2U);
  EXPECT_FALSE(reads_at_once(3));
}

TEST_F(Offers, EveryReadCoversWhatAFollowerHasCommitted) {
  write_to_second("x");
  ASSERT_EQ(post_[1].log().committed(), 2U);
  ASSERT_TRUE(reads_at_once(3));
  EXPECT_EQ(post_.reads(3).back().index, 3U);
  // No further offer may be made, but the old one still counts.
  propose_change({.steps = {{ConfigStepKind::add_learner, 4}}});
  ASSERT_TRUE(post_[1].read_index("own"));
  post_.settle(is_no_acknowledgement);
  EXPECT_EQ(post_.reads(1), (std::vector<ReadState>{{"own", 3}}));
}

TEST_F(Offers, NoReadWaitsForAnEntryThatNoFollowerCanGet) {
  post_[1].report_unreachable(2);
  post_[1].report_unreachable(3);
  ASSERT_TRUE(post_[1].propose({"x"}));
  post_.settle(among({1}));
  lose_all();
  ASSERT_TRUE(reads_at_once(2));
  EXPECT_EQ(post_.reads(2).back().index, post_[1].log().committed());
}

TEST_F(Offers, ADeposedLeaderConfirmsNoReadOfAFollowerThatHasVoted) {
  ASSERT_TRUE(wins(3, 2));
  lose_all();
  post_[1].step({.kind = MessageKind::read_index,
                 .from = 2,
                 .to = 1,
                 .term = post_[2].term(),
                 .wants_offers = true});
  post_.settle();
  EXPECT_TRUE(post_.reads(2).empty());
}

TEST_F(Offers, NoneIsMadeDuringAnyChangeOfTheMembership) {
  using enum ConfigStepKind;
  for (const ConfigStep step : {ConfigStep{add_voter, 4},
                                {add_learner, 4},
                                {add_learner, 3},
                                {remove_node, 3},
                                {update_node, 3}}) {
    found({1, 2, 3});
    propose_change({.steps = {step}});
    write_unacknowledged("during");
    EXPECT_EQ(post_[2].log().committed(), 2U);
    EXPECT_FALSE(reads_at_once(2));
    post_.settle();
    EXPECT_TRUE(has_applied(2, "during"));
    write_unacknowledged("after");
    EXPECT_EQ(has_applied(2, "after"), step.kind != add_voter) << "four voters make no offers";
  }
}

TEST_F(Offers, TheyBeginWhenFourVotersBecomeThree) {
  found({1, 2, 3, 4});
  propose_change({.steps = {{ConfigStepKind::remove_node, 4}}});
  post_.settle();
  write_unacknowledged("x");
  EXPECT_TRUE(has_applied(2, "x"));
}

TEST_F(Offers, NoneIsMadeInAJointConfiguration) {
  found({1, 2, 3, 4, 5});
  propose_change({.transition = ConfigTransition::joint_explicit,
                  .steps = {{ConfigStepKind::remove_node, 4}, {ConfigStepKind::remove_node, 5}}});
  post_.settle();
  write_unacknowledged("joint");
  EXPECT_FALSE(has_applied(2, "joint"));
  EXPECT_FALSE(reads_at_once(2));
  propose_change({});
  post_.settle();
  write_unacknowledged("left");
  EXPECT_TRUE(has_applied(2, "left"));
}

TEST_F(Offers, ALearnerGetsThemOnlyAfterItsPromotion) {
  propose_change({.steps = {{ConfigStepKind::add_learner, 3}}});
  post_.settle();
  write_unacknowledged("x");
  EXPECT_FALSE(has_applied(3, "x"));
  EXPECT_FALSE(reads_at_once(3));
  post_.settle();
  EXPECT_TRUE(has_applied(3, "x"));
  propose_change({.steps = {{ConfigStepKind::add_voter, 3}}});
  post_.settle();
  write_unacknowledged("y");
  EXPECT_TRUE(has_applied(3, "y"));
}

TEST_F(Offers, ALeaderThatIsNoVoterMakesNone) {
  propose_change({.steps = {{ConfigStepKind::add_learner, 1}}});
  post_.settle();
  write_unacknowledged("x");
  EXPECT_FALSE(has_applied(2, "x"));
  EXPECT_FALSE(reads_at_once(2));
}

TEST_F(Offers, AMemberWithoutAVoteTakesNoShortcut) {
  take_vote_of_second();
  write_to_second("x");
  EXPECT_FALSE(has_applied(2, "x")) << "the leader does not know yet that it has no vote";
  EXPECT_FALSE(reads_at_once(2));
  post_.tick({1}, 2);
  ASSERT_TRUE(post_[1].propose({"y"}));
  post_.settle();
  EXPECT_TRUE(has_applied(2, "y")) << "it gets notices";
  post_[2].regain_vote();
  post_.tick({1});
  write_unacknowledged("z");
  EXPECT_TRUE(has_applied(2, "z"));
}

TEST_F(Offers, AFollowerOfTheFormerReleaseGetsNoticesAndRounds) {
  post_.forget_offers(2);
  EXPECT_FALSE(reads_at_once(2)) << "its question does not say whether it has a vote";
  post_.settle();
  EXPECT_EQ(post_.reads(2).size(), 1U);
  write_unacknowledged("x");
  EXPECT_TRUE(has_applied(3, "x"));
  EXPECT_FALSE(has_applied(2, "x"));
  post_.settle();
  EXPECT_TRUE(has_applied(2, "x")) << "without waiting for a heartbeat";
}

TEST_F(Offers, ALeaderOfTheFormerReleaseIsFollowedAsBefore) {
  post_.forget_offers(1);
  post_.tick({1});
  write_unacknowledged("x");
  EXPECT_FALSE(has_applied(2, "x"));
  EXPECT_FALSE(reads_at_once(2));
  post_.settle();
  EXPECT_TRUE(has_applied(2, "x"));
  EXPECT_EQ(post_.reads(2).size(), 1U);
}

TEST_F(Offers, AnAppendThatRepeatsAnOfferIsAnswered) {
  write_to_second("x");
  post_.tick({1}, 1, among({1, 2}));
  EXPECT_TRUE(has_applied(1, "x"));
}

TEST_F(Offers, TheyAreWithheldUntilTheLeaderHasAppliedTheEntry) {
  ASSERT_TRUE(post_[1].propose({"withheld"}));
  post_[1].withhold_offers();
  write_unacknowledged("behind it");
  EXPECT_EQ(post_[2].log().committed(), 2U);
  post_.settle();
  EXPECT_TRUE(has_applied(2, "behind it"));
  write_unacknowledged("later");
  EXPECT_TRUE(has_applied(2, "later"));
}

}  // namespace
}  // namespace conclave::raft
