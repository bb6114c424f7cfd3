// --force-new-cluster on a copy of a member's disk, beside the real cluster or after its loss.
#include <set>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/replica/membership/cluster_start.h"
#include "conclave/replica/membership/forced_member.h"

#include "tests/sim/cluster/copied_cluster.h"

namespace conclave::sim {
namespace {

using namespace std::chrono_literals;
using replica::Reach;

// Machines 1 to 3 are the real cluster. The copy runs on machine 4, and grows on 5 and 6.
class Drill {
 public:
  static constexpr raft::NodeId kCopy = 4;

  explicit Drill(std::uint64_t seed) : cluster(seed, 3, 0, seed % 2 == 0 ? 20000 : 4) {}

  // `told` is --initial-advertise-peer-urls.
  void force(raft::NodeId id, raft::NodeId original, const std::string& told, bool is_current) {
    CopiedCluster::Machine& machine =
        id == original ? cluster.machines.at(id) : cluster.add_machine(id, original);
    machine.disk = cluster.machines.at(original).disk.copy();
    machine.data_incarnation = cluster.machines.at(original).data_incarnation;
    machine.states_lineage = is_current;
    const auto members = *replica::StateMachine::stored_membership(*machine.disk.store);
    const replica::Member self = *members.find(original);
    const auto address = [id](const std::string& url) {
      return replica::PeerAddress{
          {url}, url == CopiedCluster::url_of(id) ? Reach::from_others : Reach::elsewhere};
    };
    const bool moves = is_current && replica::takes_told_address(address(self.peer_urls.at(0)),
                                                                 address(told), /*is_first=*/false);
    if (is_current) machine.lineage = members.next_lineage(cluster.world.random().next());
    replica::Replica::Recovered& log = machine.disk.log;
    // The revisions of a restored cluster are close to the clock, so a bump can be small.
    log.entries.push_back(replica::force_new_cluster_entry(
        {log.hard_state.term, log.previous.index + log.entries.size()}, self,
        is_current ? 1000 : 60'000'000, machine.lineage,
        moves ? std::vector{told} : std::vector<std::string>()));
    log.hard_state = {.term = log.entries.back().term, .commit = log.entries.back().index};
    ASSERT_TRUE(machine.disk.store->commit(
        **replica::apply_force_new_cluster(*machine.disk.store, log.entries)));
    cluster.start(id);
  }

  // Returns whether the copy has taken the new member.
  bool grow(raft::NodeId id) {
    etcdserverpb::MemberAddRequest request;
    request.add_peerurls(CopiedCluster::url_of(id));
    cluster.run_for(7s);
    const auto& added = cluster.call<etcdserverpb::MemberAddResponse>(kCopy, request);
    cluster.run_for(1s);
    if (!added.is_served) return false;
    CopiedCluster::Machine& machine = cluster.add_machine(id, added.response.member().id());
    machine.disk.log = {};
    machine.has_joined = true;
    machine.lineage = cluster.machines.at(kCopy).lineage;
    machine.states_lineage = cluster.machines.at(kCopy).states_lineage;
    cluster.start(id);
    return true;
  }

  bool put(raft::NodeId id, const std::string& prefix) {
    etcdserverpb::PutRequest request;
    request.set_key(prefix + std::to_string(++puts_));
    const auto& put = cluster.call<etcdserverpb::PutResponse>(id, request);
    cluster.run_for(300ms);
    if (put.is_served && prefix == "real") acknowledged.insert(request.key());
    return put.is_served;
  }
  void work(raft::NodeId real, std::uint64_t rounds) {
    for (; rounds > 0; --rounds) {
      EXPECT_TRUE(put(real, "real")) << "the real cluster has stopped";
      for (const auto& [id, machine] : cluster.machines) {
        if (id >= kCopy) put(id, "drill");
      }
    }
  }

  CopiedCluster cluster;
  std::set<std::string> acknowledged;  // by the real cluster

 private:
  int puts_ = 0;
};

// Returns whether a member that has joined the copy has led it.
bool play_drill(std::uint64_t seed) {
  SCOPED_TRACE("CONCLAVE_SEED=" + std::to_string(seed));
  Drill drill(seed);
  CopiedCluster& cluster = drill.cluster;
  World& world = cluster.world;
  const raft::NodeId original = 1 + world.random().below(3);
  const raft::NodeId other = original % 3 + 1;
  drill.work(other, 1 + world.random().below(4));
  cluster.stop(original);
  const std::vector told{CopiedCluster::url_of(Drill::kCopy), CopiedCluster::url_of(original),
                         std::string("http://localhost:2380")};
  drill.force(Drill::kCopy, original, told.at(world.random().below(3)), world.chance(3, 4));
  if (world.chance(1, 3)) cluster.start(original);
  bool has_led = false;
  if (drill.grow(5) && drill.grow(6)) {
    for (std::uint64_t rounds = 1 + world.random().below(3); rounds > 0; --rounds) {
      drill.work(other, world.random().below(4));
      const raft::NodeId paused = world.chance(2, 3) ? Drill::kCopy : 5 + world.random().below(2);
      cluster.stop(paused);
      cluster.run_for(4s);
      if (world.chance(1, 2)) cluster.start(original);
      for (const raft::NodeId id : {5U, 6U}) {
        has_led |= cluster.runs(id) && cluster.at(id).raft().role() == raft::Role::leader;
      }
      drill.work(other, world.random().below(4));
      if (world.chance(1, 2)) cluster.start(paused);
    }
  }
  cluster.start(original);
  cluster.run_for(4s);
  for (raft::NodeId id = 1; id <= 3; ++id) drill.work(id, 1);
  for (raft::NodeId id = 1; id <= 3; ++id) {
    EXPECT_EQ(cluster.machines.at(id).exit_reason, "") << id;
    if (!cluster.runs(id)) continue;
    EXPECT_FALSE(cluster.machines.at(id).disk.repairs || cluster.machines.at(id).disk.is_halted);
    EXPECT_EQ(keys_in(cluster.at(id).state()), drill.acknowledged) << id;
  }
  return has_led;
}

TEST(ForcedCopies, SeedsLeaveTheRealClusterWholeAndRunning) {
  const std::vector<std::uint64_t> seeds = seeds_to_play();
  std::size_t led = 0;
  for (const std::uint64_t seed : seeds) led += play_drill(seed) ? 1U : 0U;
  EXPECT_GE(led, seeds.size() / 2) << "too few copies grow";
}

TEST(ForcedCopies, ASurvivorAtANewAddressIsFoundThere) {
  Drill drill(1);
  for (raft::NodeId id = 1; id <= 3; ++id) drill.cluster.stop(id);
  drill.force(Drill::kCopy, 3, CopiedCluster::url_of(Drill::kCopy), /*is_current=*/true);
  ASSERT_TRUE(drill.grow(5));
  drill.cluster.run_for(3s);
  ASSERT_TRUE(drill.put(5, "drill"));
  EXPECT_EQ(drill.cluster.at(5).state().membership().find(3)->peer_urls,
            std::vector{CopiedCluster::url_of(Drill::kCopy)});
}

TEST(ForcedCopies, MembersThatWereGivenUpExit) {
  Drill drill(1);
  for (raft::NodeId id = 1; id <= 3; ++id) drill.cluster.stop(id);
  drill.force(3, 3, CopiedCluster::url_of(3), /*is_current=*/true);
  for (const raft::NodeId id : {1U, 2U}) drill.cluster.start(id);
  drill.cluster.run_for(5s);
  for (const raft::NodeId id : {1U, 2U}) {
    EXPECT_NE(drill.cluster.machines.at(id).exit_reason.find("removed"), std::string::npos);
  }
  EXPECT_TRUE(drill.put(3, "real"));
}

// A member of release 0.8 has joined the copy, and sends its snapshot without stating a lineage.
TEST(ForcedCopies, NoSnapshotOfAnotherLineageIsInstalled) {
  Drill drill(1);
  CopiedCluster& cluster = drill.cluster;
  cluster.stop(3);
  drill.force(Drill::kCopy, 3, CopiedCluster::url_of(3), /*is_current=*/true);
  cluster.machines.at(Drill::kCopy).states_lineage = false;
  ASSERT_TRUE(drill.grow(5) && drill.grow(6));
  cluster.run_for(3s);
  cluster.stop(Drill::kCopy);
  cluster.run_for(4s);
  ASSERT_TRUE(drill.put(5, "drill"));
  cluster.divide({1, 2});
  // Now the copy's leader knows that it must send a snapshot.
  for (const raft::NodeId id : {5U, 6U}) cluster.stop(id);
  for (const raft::NodeId id : {5U, 6U, 3U}) cluster.start(id);
  cluster.run_for(10s);
  EXPECT_EQ(keys_in(cluster.at(3).state()), std::set<std::string>());
}

}  // namespace
}  // namespace conclave::sim
