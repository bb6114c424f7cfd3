#include "conclave/replica/membership/empty_start.h"

#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

namespace conclave::replica {
namespace {

// Member 1 is empty, and asks the members 2 and 3.
class EmptyStartTest : public testing::Test {
 protected:
  using Kind = EmptyStart::Kind;
  using Told = std::optional<ClusterDescription>;
  static constexpr std::uint64_t kCluster = 7;

  static Member listed(std::uint64_t id, std::uint64_t data_incarnation = 0) {
    const std::string name = "m" + std::to_string(id);
    return {id, name, {"http://" + name + ":2380"}, {}, false, data_incarnation};
  }
  static ClusterDescription empty(std::uint64_t id) {
    return {kCluster, {}, Standing{id, Phase::empty}};
  }
  static ClusterDescription founding(std::uint64_t id) {
    return {kCluster, Membership({listed(1), listed(2), listed(3)}), Standing{id, Phase::founding}};
  }
  static ClusterDescription with_data(std::uint64_t id, Phase phase,
                                      std::set<raft::NodeId> linked = {}) {
    return {kCluster, Membership({listed(1, 101), listed(2, 102), listed(3, 103)}),
            Standing{id, phase, 10, std::move(linked)}};
  }
  static ClusterDescription alone(std::uint64_t id) {
    return {kCluster + 1, Membership({listed(id, 100)}), Standing{id, Phase::with_leader, 10}};
  }

  static EmptyStart under_auto(Told second, Told third) {
    return decide_empty_start({true, kCluster, listed(1)},
                              {{listed(2), std::move(second)}, {listed(3), std::move(third)}});
  }
  static EmptyStart under_new(Told second, Told third) {
    return decide_empty_start({false, kCluster, listed(1)},
                              {{listed(2), std::move(second)}, {listed(3), std::move(third)}});
  }
  static testing::AssertionResult waits(const EmptyStart& start, const std::string& words) {
    if (start.kind == Kind::wait && start.reason.find(words) != std::string::npos) {
      return testing::AssertionSuccess();
    }
    return testing::AssertionFailure() << static_cast<int>(start.kind) << ": " << start.reason;
  }
};

TEST_F(EmptyStartTest, AutoFoundsOnlyIfAllAnswerAndNoneHasAHistory) {
  EXPECT_EQ(under_auto(empty(2), empty(3)).kind, Kind::found);
  EXPECT_EQ(under_auto(founding(2), empty(3)).kind, Kind::found);
  EXPECT_EQ(decide_empty_start({true, kCluster, listed(1)}, {}).kind, Kind::found);
  EXPECT_TRUE(waits(under_auto({}, {}), "no answer from m2, m3"));
  EXPECT_TRUE(waits(under_auto(founding(2), {}), "no answer from m3"));
  ClusterDescription candidate = founding(2);
  candidate.standing.phase = Phase::without_leader;
  EXPECT_TRUE(waits(under_auto(candidate, empty(3)), "no majority"));
}

TEST_F(EmptyStartTest, AnEmptyPeerWithAnotherListOrAtAnothersAddressIsNoFounder) {
  ClusterDescription other_list = empty(3);
  other_list.cluster_id = kCluster + 1;
  EXPECT_TRUE(waits(under_auto(empty(2), other_list), "from m3 do not fit"));
  EXPECT_TRUE(waits(under_auto(empty(2), empty(2)), "from m3 do not fit"));
}

TEST_F(EmptyStartTest, AutoRecoversWithTheRecordOfTheNewestAnswer) {
  ClusterDescription newer = with_data(3, Phase::with_leader, {2});
  Member added_anew = listed(1, 109);
  added_anew.id = 9;
  newer.membership = Membership({added_anew, listed(2), listed(3)});
  newer.standing.applied = 11;
  const EmptyStart start = under_auto(with_data(2, Phase::with_leader, {3}), newer);
  EXPECT_EQ(start.kind, Kind::recover);
  EXPECT_EQ(start.self, added_anew);
  EXPECT_EQ(start.cluster.cluster_id, kCluster);
  EXPECT_EQ(under_auto(with_data(2, Phase::with_leader, {3}), {}).self, listed(1, 101));
}

TEST_F(EmptyStartTest, WithTwoVolumesLostAutoNamesTheOperatorsChoices) {
  for (const Phase phase : {Phase::without_leader, Phase::with_leader}) {
    EXPECT_TRUE(waits(under_auto(with_data(2, phase), empty(3)), "--force-new-cluster"));
  }
}

TEST_F(EmptyStartTest, AMemberThatIsNotListedNamesTheCommandThatAddsIt) {
  EXPECT_TRUE(
      waits(under_auto(alone(2), empty(3)), "conclave member add m1 --peer-urls http://m1:2380"));
}

TEST_F(EmptyStartTest, TheSecondOfTwoVotersNeedsNoMajority) {
  const ClusterDescription pair{kCluster + 1, Membership({listed(1), listed(2, 102)}),
                                Standing{2, Phase::without_leader, 10}};
  EXPECT_EQ(under_auto(pair, empty(3)).kind, Kind::recover);
}

TEST_F(EmptyStartTest, AutoWaitsWhileItsFormerProcessIsLinkedOrTwoClustersRun) {
  EXPECT_TRUE(waits(under_auto(with_data(2, Phase::with_leader, {1, 3}), {}), "another process"));
  EXPECT_TRUE(
      waits(under_auto(with_data(2, Phase::with_leader, {3}), alone(3)), "different clusters"));
}

TEST_F(EmptyStartTest, NewFoundsUnlessAPeerHasDataThatSpeakAgainstIt) {
  EXPECT_EQ(under_new({}, {}).kind, Kind::found);
  ClusterDescription began_without_it = founding(2);
  began_without_it.standing.phase = Phase::with_leader;
  EXPECT_EQ(under_new(began_without_it, {}).kind, Kind::found);
  ClusterDescription mistyped = founding(2);
  mistyped.cluster_id = kCluster + 1;
  EXPECT_EQ(under_new(mistyped, {}).kind, Kind::found);
  EXPECT_TRUE(waits(under_new(empty(2), alone(3)), "m3 has the data of another cluster"));
  EXPECT_EQ(under_new(with_data(2, Phase::without_leader), empty(3)).kind, Kind::refuse);
}

}  // namespace
}  // namespace conclave::replica
