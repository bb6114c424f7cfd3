// After --force-new-cluster, the operator gives the survivor a second member, and makes slips.
#include <string>

#include <gtest/gtest.h>

#include "conclave/replica/membership/cluster_start.h"

#include "tests/sim/cluster/copied_cluster.h"

namespace conclave::sim {
namespace {

using namespace std::chrono_literals;

class Replacement {
 public:
  static constexpr raft::NodeId kSurvivor = 1;
  static constexpr raft::NodeId kSuccessor = 4;
  static constexpr raft::NodeId kStandby = 5;  // a learner that somebody else has added
  static constexpr raft::NodeId kMistyped = 6;

  explicit Replacement(std::uint64_t seed) : cluster(seed, 3, 0, seed % 2 == 0 ? 20000 : 4) {
    cluster.put_new_keys(kSurvivor, cluster.world.random().below(20));
    for (raft::NodeId id = 1; id <= 3; ++id) cluster.stop(id);
    CopiedCluster::Machine& machine = cluster.machines.at(kSurvivor);
    const auto before = *replica::StateMachine::stored_membership(*machine.disk.store);
    machine.lineage = before.next_lineage(cluster.world.random().next());
    replica::Replica::Recovered& log = machine.disk.log;
    log.entries.push_back(replica::force_new_cluster_entry(
        {log.hard_state.term, log.previous.index + log.entries.size()}, *before.find(kSurvivor),
        1000, machine.lineage));
    log.hard_state = {.term = log.entries.back().term, .commit = log.entries.back().index};
    EXPECT_TRUE(machine.disk.store->commit(
        **replica::apply_force_new_cluster(*machine.disk.store, log.entries)));
    restart_survivor();
  }

  void restart_survivor() {
    cluster.stop(kSurvivor);
    cluster.start(kSurvivor);
    cluster.run_for(3s);
  }

  // Adds the member, and prepares its machine without starting it. Returns the member's id.
  raft::NodeId add(raft::NodeId id) {
    etcdserverpb::MemberAddRequest request;
    request.add_peerurls(CopiedCluster::url_of(id));
    request.set_islearner(id == kStandby);
    if (id != kStandby) request.set_late_vote(true);
    const auto& added = cluster.call<etcdserverpb::MemberAddResponse>(kSurvivor, request);
    cluster.run_for(1s);
    EXPECT_TRUE(added.is_served) << "machine " << id << " is not added";
    CopiedCluster::Machine& machine = cluster.add_machine(id, added.response.member().id());
    machine.disk.log = {};
    machine.disk.repairs = cluster.world.chance(1, 2);  // as under --initial-cluster-state auto
    machine.has_joined = true;
    machine.lineage = cluster.machines.at(kSurvivor).lineage;
    return machine.member;
  }

  void remove(raft::NodeId member) {
    etcdserverpb::MemberRemoveRequest request;
    request.set_id(member);
    const auto& removed = cluster.call<etcdserverpb::MemberRemoveResponse>(kSurvivor, request);
    cluster.run_for(1s);
    EXPECT_TRUE(removed.is_served) << "a mistyped member cannot be removed";
  }

  void expect_service(raft::NodeId id, Duration length) {
    const Instant end = cluster.world.now() + length;
    while (cluster.world.now() < end) {
      etcdserverpb::PutRequest request;
      request.set_key("put " + std::to_string(++puts_));
      const auto& put = cluster.call<etcdserverpb::PutResponse>(id, request);
      cluster.run_for(500ms);
      ASSERT_TRUE(put.is_served) << "the replacement has stopped the cluster";
    }
  }

  // The successor's process ends, or its network fails, soon after its start.
  void start_in_vain() {
    cluster.start(kSuccessor);
    cluster.run_for(cluster.world.between(0ms, 900ms));
    if (cluster.world.chance(1, 2)) {
      cluster.stop(kSuccessor);
    } else {
      cluster.divide({kSuccessor});
    }
    expect_service(kSurvivor, 5s);
    cluster.stop(kSuccessor);
    cluster.network.join_all();
  }

  CopiedCluster cluster;

 private:
  int puts_ = 0;
};

void play_replacement(std::uint64_t seed) {
  SCOPED_TRACE("CONCLAVE_SEED=" + std::to_string(seed));
  Replacement site(seed);
  CopiedCluster& cluster = site.cluster;
  World& world = cluster.world;
  raft::ConfigState expected{.voters = {Replacement::kSurvivor}};
  if (world.chance(1, 2)) {
    expected.learners.insert(site.add(Replacement::kStandby));
    cluster.start(Replacement::kStandby);
  }
  if (world.chance(1, 2)) {
    const raft::NodeId mistyped = site.add(Replacement::kMistyped);
    site.expect_service(Replacement::kSurvivor, 4s);
    site.remove(mistyped);
  }
  expected.voters.insert(site.add(Replacement::kSuccessor));
  for (std::uint64_t slips = world.random().below(4); slips > 0; --slips) {
    world.chance(1, 3) ? site.restart_survivor() : site.start_in_vain();
    site.expect_service(Replacement::kSurvivor, 1s);
  }
  cluster.start(Replacement::kSuccessor);
  if (world.chance(1, 3)) {
    cluster.run_for(world.between(0s, 3s));
    site.restart_survivor();
    cluster.run_for(5s);
  }
  site.expect_service(Replacement::kSurvivor, 8s);
  EXPECT_TRUE(cluster.at(Replacement::kSurvivor).state().membership().config() == expected)
      << "the successor has no vote, or somebody else's learner has one";
  site.expect_service(Replacement::kSuccessor, 1s);
}

TEST(Replacements, SeedsKeepServingAndPromoteOnlyTheSuccessor) {
  for (const std::uint64_t seed : seeds_to_play()) play_replacement(seed);
}

TEST(Replacements, ALargerClusterAddsAVoterAtOnce) {
  CopiedCluster cluster(1, 3);
  etcdserverpb::MemberAddRequest request;
  request.add_peerurls(CopiedCluster::url_of(4));
  request.set_late_vote(true);
  const auto& added = cluster.call<etcdserverpb::MemberAddResponse>(1, request);
  cluster.run_for(1s);
  ASSERT_TRUE(added.is_served);
  EXPECT_FALSE(added.response.member().islearner());
}

}  // namespace
}  // namespace conclave::sim
