// Clusters whose disks are reset to earlier snapshots.
#include <algorithm>
#include <array>
#include <map>
#include <set>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/api/stall.h"

#include "tests/sim/cluster/copied_cluster.h"

namespace conclave::sim {
namespace {

using namespace std::chrono_literals;

// An election, and a second one if the members that meet are in different terms.
constexpr Duration kTimeToMeet = 6s;

// Part of the members goes on alone. Then some of those forget that, and go on with the others.
void play_round(CopiedCluster& cluster, bool resets_disks) {
  World& world = cluster.world;
  const auto any = [&] { return 1 + world.random().below(cluster.machines.size()); };
  const auto work = [&] {
    cluster.run_for(world.between(0s, 5s));
    const std::uint64_t count = world.random().below(world.chance(1, 3) ? 30 : 3);
    for (const auto& [id, machine] : cluster.machines) cluster.put_new_keys(id, count);
    cluster.run_for(world.between(0s, 1s));
  };
  std::set<raft::NodeId> side;
  while (side.size() < (cluster.machines.size() - 1) / 2) side.insert(any());
  std::map<raft::NodeId, DiskImage> images;
  for (int count = world.chance(2, 3) ? 1 : 3; count > 0; --count) {
    const raft::NodeId id = any();
    images[id] = cluster.machines.at(id).disk.copy();
  }
  cluster.divide(side);
  work();
  for (const auto& [id, image] : images) {
    cluster.reset_disk(id, resets_disks ? image : cluster.machines.at(id).disk);
    side.insert(id);
  }
  if (world.chance(3, 4)) cluster.divide(side);
  for (const auto& [id, machine] : cluster.machines) {
    if (!world.chance(1, 3)) continue;
    cluster.stop(id);
    cluster.start(id);
  }
  work();
}

// Returns whether the cluster has halted.
bool play_seed(std::uint64_t seed, bool resets_disks) {
  SCOPED_TRACE("CONCLAVE_SEED=" + std::to_string(seed));
  Random random(seed);
  const raft::NodeId voters = random.chance(2, 3) ? 3 : 1 + random.below(5);
  const raft::NodeId learners = voters == 1 || random.chance(1, 5) ? 1 : 0;
  CopiedCluster cluster(seed, voters, learners, random.chance(1, 2) ? 20000 : 4);
  if (random.chance(1, 2)) {
    cluster.network.set_weather(
        {.lost = 20, .doubled = 20, .overtaken = 50, .delayed = 10, .delay_max = 1s});
  }
  for (std::uint64_t rounds = 1 + random.below(3); rounds > 0; --rounds) {
    play_round(cluster, resets_disks);
    if (random.chance(1, 2)) cluster.network.join_all();
    cluster.run_for(cluster.world.between(0s, 3s));
  }
  cluster.network.set_weather({});
  cluster.network.join_all();
  cluster.run_for(kTimeToMeet);

  for (const auto& [id, machine] : cluster.machines) EXPECT_EQ(machine.exit_reason, "") << id;
  const bool has_halted = cluster.halted_count() > 0;
  std::set<std::set<std::string>> histories;
  std::size_t serving = 0;
  for (raft::NodeId id = 1; id <= voters + learners; ++id) {
    if (cluster.serves_reads(id, false)) ++serving;
    // A member without a leader may be old, as behind any partition.
    if (cluster.serves_reads(id, true) && (cluster.at(id).has_leader() || has_halted)) {
      histories.insert(keys_in(cluster.at(id).state()));
    }
  }
  EXPECT_LE(histories.size(), has_halted ? 0U : 1U);
  // Members that have lost their logs do not vote, and the others may be too few.
  const bool lacks_votes = std::ranges::any_of(
      cluster.machines, [](const auto& each) { return each.second.disk.repairs; });
  if (has_halted || !lacks_votes || !resets_disks) {
    EXPECT_EQ(serving, has_halted ? 0 : voters);
  }
  return has_halted;
}

TEST(RolledBackDisks, SeedsServeOneHistoryOrNoneOnceTheMembersHaveMet) {
  const std::vector<std::uint64_t> seeds = seeds_to_play();
  std::size_t halted = 0;
  for (const std::uint64_t seed : seeds) halted += play_seed(seed, true) ? 1U : 0U;
  RecordProperty("halted", std::to_string(halted));
  EXPECT_GE(halted, seeds.size() / 10) << "too few seeds make two histories";
}

TEST(RolledBackDisks, SeedsWithoutThemRaiseNoAlarm) {
  for (const std::uint64_t seed : seeds_to_play()) EXPECT_FALSE(play_seed(seed, false)) << seed;
}

// Three members. `intact` and `forgetful` have written the key "lost", which `stale` lacks.
struct LostWrite {
  explicit LostWrite(std::uint64_t seed, std::uint64_t kept_log_entries = 20000)
      : cluster(seed, 3, 0, kept_log_entries) {
    cluster.put(stale, "lost");
    cluster.run_for(1s);
    image = cluster.machines.at(forgetful).disk.copy();
    cluster.stop(stale);
    cluster.run_for(kTimeToMeet);
    cluster.put(intact, "lost");
    cluster.put_new_keys(intact, 5);
    cluster.run_for(1s);
  }
  void begin_second_history(std::uint64_t writes) {
    cluster.divide({intact});
    cluster.reset_disk(forgetful, image);
    cluster.start(stale);
    cluster.run_for(kTimeToMeet);
    cluster.put_new_keys(stale, writes);
    cluster.run_for(1s);
  }
  void meet() {
    cluster.network.join_all();
    cluster.run_for(kTimeToMeet);
  }

  CopiedCluster cluster;
  const raft::NodeId stale = cluster.leader();
  const raft::NodeId forgetful = stale % 3 + 1;
  const raft::NodeId intact = forgetful % 3 + 1;
  DiskImage image;
};

// With six writes, both histories have the same terms, lengths and revisions.
TEST(RolledBackDisks, AllMembersHaltKeepTheirDataAndNameTheLongerHistory) {
  for (std::uint64_t seed = 1; seed <= 24; ++seed) {
    SCOPED_TRACE(seed);
    const std::uint64_t writes = std::array{0U, 6U, 20U}.at(seed % 3);
    LostWrite play(seed);
    CopiedCluster& cluster = play.cluster;
    play.begin_second_history(writes);
    const std::uint64_t first = digest_of(cluster.at(play.intact).state());
    const std::uint64_t second = digest_of(cluster.at(play.stale).state());
    play.meet();
    EXPECT_TRUE(cluster.at(play.intact).raft().is_halted());
    EXPECT_TRUE(cluster.at(play.stale).raft().is_halted());
    EXPECT_EQ(digest_of(cluster.at(play.intact).state()), first);
    EXPECT_EQ(digest_of(cluster.at(play.stale).state()), second);
    const auto& status =
        cluster.call<etcdserverpb::StatusResponse>(play.stale, etcdserverpb::StatusRequest());
    const std::string text(api::stall_in(status.response));
    EXPECT_NE(text.find("--force-new-cluster"), std::string::npos) << text;
    if (writes == 6) continue;
    const bool names_intact =
        text.find("first; n" + std::to_string(play.intact)) != std::string::npos;
    EXPECT_EQ(names_intact, writes == 0) << text;
  }
}

TEST(RolledBackDisks, TheKeysOfASnapshotShowWhatCompactionHasRemovedFromLogAndHistory) {
  for (std::uint64_t seed = 1; seed <= 8; ++seed) {
    LostWrite play(seed, 4);
    CopiedCluster& cluster = play.cluster;
    play.begin_second_history(60);
    etcdserverpb::CompactionRequest request;
    request.set_revision(cluster.at(play.stale).state().store().current_revision());
    const auto& compacted = cluster.call<etcdserverpb::CompactionResponse>(play.stale, request);
    cluster.run_for(1s);
    ASSERT_TRUE(compacted.is_served);
    const std::uint64_t first = digest_of(cluster.at(play.intact).state());
    play.meet();
    EXPECT_EQ(cluster.halted_count(), 3U) << seed;
    EXPECT_EQ(digest_of(cluster.at(play.intact).state()), first) << seed;
  }
}

TEST(RolledBackDisks, AMemberRecoversIfAPeerRemembersItsLongerLog) {
  for (std::uint64_t seed = 1; seed <= 8; ++seed) {
    LostWrite play(seed);
    CopiedCluster& cluster = play.cluster;
    const std::set<std::string> keys = keys_in(cluster.at(play.intact).state());
    cluster.stop(play.forgetful);
    cluster.run_for(kTimeToMeet);
    ASSERT_EQ(cluster.leader(), 0U);
    cluster.reset_disk(play.forgetful, play.image);
    cluster.run_for(kTimeToMeet);
    EXPECT_TRUE(cluster.at(play.forgetful).raft().voteless()) << seed;
    cluster.start(play.stale);
    cluster.run_for(2 * kTimeToMeet);
    EXPECT_EQ(cluster.halted_count(), 0U) << seed;
    for (raft::NodeId id = 1; id <= 3; ++id) EXPECT_EQ(keys_in(cluster.at(id).state()), keys);
  }
}

// Releases up to 0.6 send no landmark, but they acknowledge all that they have committed.
TEST(RolledBackDisks, AnAcknowledgementBeyondTheLeadersLogIsAProof) {
  CopiedCluster cluster(1, 3);
  replica::Replica& leader = cluster.at(cluster.leader());
  const raft::NodeId follower = cluster.leader() % 3 + 1;
  for (const raft::Index beyond : {0U, 1U}) {
    const raft::Message message{.kind = raft::MessageKind::append_response,
                                .from = follower,
                                .to = leader.raft().id(),
                                .term = leader.raft().term(),
                                .log_index = leader.raft().log().last_index() + beyond};
    leader.receive(follower, 100 + follower, message, cluster.world.now());
    cluster.run_for(1s);
    EXPECT_EQ(cluster.halted_count(), 3 * beyond);
  }
}

// As after a restore of the same snapshot, or if --force-new-cluster never knew that member.
TEST(RolledBackDisks, AMemberThatTheClusterDoesNotKnowHaltsNobody) {
  CopiedCluster cluster(1, 3);
  replica::Landmark landmark;
  landmark.set_index(2);
  landmark.set_term(50);
  landmark.set_kept(5000);
  landmark.set_is_halted(true);
  for (raft::NodeId id = 1; id <= 3; ++id) {
    const raft::Message message{.kind = raft::MessageKind::heartbeat,
                                .from = 9,
                                .to = id,
                                .term = 50,
                                .landmark = landmark.SerializeAsString()};
    cluster.at(id).receive(9, 109, message, cluster.world.now());
  }
  cluster.run_for(1s);
  for (raft::NodeId id = 1; id <= 3; ++id) {
    EXPECT_TRUE(cluster.serves_reads(id, false));
    EXPECT_LT(cluster.at(id).raft().term(), 50U);
  }
}

}  // namespace
}  // namespace conclave::sim
