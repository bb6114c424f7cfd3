// Clusters whose disks are reset to earlier snapshots.
//
// The Ledger and the clients of the other simulations presume one history, so these members are
// plainer: real replicas on the simulated network, with disks that write at once and can be copied.
// In the environment, CONCLAVE_SEED=n runs only that seed, and CONCLAVE_SEEDS=n runs n seeds.
#include <algorithm>
#include <array>
#include <cstdlib>
#include <deque>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/api/stall.h"

#include "tests/sim/cluster/ledger.h"
#include "tests/sim/cluster/network.h"
#include "tests/support/call_of.h"

namespace conclave::sim {
namespace {

using namespace std::chrono_literals;

// An election, and a second one if the members that meet are in different terms.
constexpr Duration kTimeToMeet = 6s;

struct DiskImage {
  std::shared_ptr<test::MemoryStorage> store = std::make_shared<test::MemoryStorage>();
  replica::Replica::Recovered log{.hard_state = {}, .previous = {1, 1}, .entries = {}};
  bool repairs = false;
  bool is_halted = false;

  DiskImage copy() const {
    DiskImage image{.log = log, .repairs = repairs, .is_halted = is_halted};
    mvcc::Batch batch;
    for (const auto table : {mvcc::Table::records, mvcc::Table::leases, mvcc::Table::meta}) {
      EXPECT_TRUE(store->scan(table, "", "", [&](std::string_view key, std::string_view value) {
        batch.writes.push_back({table, std::string(key), std::string(value)});
        return true;
      }));
    }
    EXPECT_TRUE(image.store->commit(batch));
    return image;
  }
};

std::set<std::string> keys_in(const replica::StateMachine& state) {
  etcdserverpb::RangeRequest all;
  all.set_key(std::string(1, '\0'));
  all.set_range_end(all.key());
  const auto found = state.store().range(all);
  std::set<std::string> keys;
  for (const auto& kv : found->kvs()) keys.insert(kv.key());
  return keys;
}

// Members are numbered from 1. No client deletes a key.
class CopiedCluster {
 public:
  struct Machine {
    DiskImage disk;
    std::uint64_t data_incarnation = 0;
    std::shared_ptr<test::MemoryStorage> arrived;
    std::unique_ptr<replica::Replica> replica;
  };

  CopiedCluster(std::uint64_t seed, raft::NodeId voters, raft::NodeId learners = 0,
                std::uint64_t kept_log_entries = 20000)
      : world(seed), kept_log_entries_(kept_log_entries) {
    for (raft::NodeId id = 1; id <= voters + learners; ++id) {
      const std::string name = "n" + std::to_string(id);
      founders_.push_back({id, name, {"http://" + name}, {}, id > voters});
      machines[id].data_incarnation = 100 + id;
    }
    network.report_loss = [](raft::NodeId, raft::NodeId) {};
    network.deliver = [this](raft::NodeId from, raft::NodeId to, std::uint64_t data_incarnation,
                             const std::string& bytes) {
      if (!runs(to)) return;
      at(to).receive(from, data_incarnation, *replica::decode_peer_content(bytes), world.now());
      step(to);
    };
    for (const auto& [id, machine] : machines) {
      start(id);
      world.after(world.between(0ms, 100ms), [this, member = id] { tick(member); });
    }
    run_for(8s);
  }

  void run_for(Duration length) {
    const Instant end = world.now() + length;
    while (world.step(end)) {
    }
  }
  bool runs(raft::NodeId id) const { return machines.at(id).replica != nullptr; }
  replica::Replica& at(raft::NodeId id) { return *machines.at(id).replica; }
  void stop(raft::NodeId id) { machines.at(id).replica.reset(); }
  void start(raft::NodeId id);
  void reset_disk(raft::NodeId id, const DiskImage& image) {
    stop(id);
    machines.at(id).disk = image.copy();
    start(id);
  }
  // Only members on the same side reach each other.
  void divide(const std::set<raft::NodeId>& side) {
    network.join_all();
    for (const auto& [from, sender] : machines) {
      for (const auto& [to, receiver] : machines) {
        if (side.contains(from) != side.contains(to)) network.cut(from, to);
      }
    }
  }
  raft::NodeId leader() {
    for (const auto& [id, machine] : machines) {
      if (runs(id) && at(id).raft().role() == raft::Role::leader) return id;
    }
    return 0;
  }
  std::size_t halted_count() const {
    return static_cast<std::size_t>(std::ranges::count_if(
        machines, [](const auto& each) { return each.second.disk.is_halted; }));
  }

  template <class Response>
  struct Outcome {
    bool is_served = false;
    Response response;
  };
  // The result is filled in when the member answers.
  template <class Response, class Request>
  const Outcome<Response>& call(raft::NodeId id, const Request& request) {
    const auto held = std::make_shared<std::pair<Request, Outcome<Response>>>();
    held->first = request;
    calls_.emplace_back(held, &held->second.is_served);
    if (runs(id)) {
      at(id).submit(calls_.size(), test::call_of(held->first, held->second.response), world.now());
      step(id);
    }
    return held->second;
  }
  void put(raft::NodeId id, const std::string& key) {
    etcdserverpb::PutRequest request;
    request.set_key(key);
    request.set_value(std::to_string(calls_.size()));
    call<etcdserverpb::PutResponse>(id, request);
  }
  void put_new_keys(raft::NodeId id, std::uint64_t count) {
    for (; count > 0; --count) {
      put(id, "key " + std::to_string(calls_.size()));
      run_for(world.between(1ms, 60ms));
    }
  }
  bool serves_reads(raft::NodeId id, bool serializable) {
    etcdserverpb::RangeRequest request;
    request.set_key("k");
    request.set_serializable(serializable);
    const auto& result = call<etcdserverpb::RangeResponse>(id, request);
    run_for(200ms);
    return result.is_served;
  }

  World world;
  SimNetwork network{world};

 private:
  void tick(raft::NodeId id);
  void step(raft::NodeId id);
  void write_log(raft::NodeId id, const replica::Output::LogWrite& write);
  void send_snapshot(raft::NodeId from, replica::Output::Snapshot snapshot);

  const std::uint64_t kept_log_entries_;
  std::vector<replica::Member> founders_;
  std::deque<std::shared_ptr<bool>> calls_;  // Outcome::is_served, by the request's id

 public:
  std::map<raft::NodeId, Machine> machines;  // last, because replicas point into calls_
};

void CopiedCluster::start(raft::NodeId id) {
  if (runs(id)) return;
  Machine& machine = machines.at(id);
  replica::Options options;
  options.self = founders_.at(id - 1);
  options.self.data_incarnation = machine.data_incarnation;
  options.initial_members = founders_;
  options.repairs = machine.disk.repairs;
  options.incarnation = world.random().next();
  options.kept_log_entries = kept_log_entries_;
  auto replica = replica::Replica::create(options, *machine.disk.store, machine.disk.log,
                                          Random(world.random().next()), world.now());
  CONCLAVE_CHECK(replica, "a copied disk is whole");
  machine.replica = *std::move(replica);
  if (machine.disk.is_halted) machine.replica->halt();
}

void CopiedCluster::tick(raft::NodeId id) {
  world.after(100ms, [this, id] { tick(id); });
  if (!runs(id)) return;
  at(id).tick(world.now());
  step(id);
}

void CopiedCluster::step(raft::NodeId id) {
  Machine& machine = machines.at(id);
  DiskImage& disk = machine.disk;
  for (;;) {
    if (const auto processed = at(id).process(world.now()); !processed) {
      EXPECT_TRUE(at(id).has_lost_log()) << processed.error().message;
      stop(id);
      disk = {.log = {}, .repairs = true};
      return start(id);
    }
    disk.is_halted = at(id).raft().is_halted();
    disk.repairs = !at(id).is_repaired() && disk.repairs;
    replica::Output output = at(id).take_output();
    if (output.empty()) return;
    if (output.batch != nullptr) {
      EXPECT_TRUE(disk.store->commit(*output.batch));
      at(id).batch_committed(0, 0);
    }
    for (const auto& write : output.log_writes) write_log(id, write);
    // The real log lets go only of whole segments.
    while (disk.log.previous.index + 8 < output.release_log.value_or(0)) {
      disk.log.previous = {disk.log.entries.front().term, disk.log.entries.front().index};
      disk.log.entries.erase(disk.log.entries.begin());
    }
    for (const auto& [to, content] : output.to_peers) {
      const auto lane = is_bulk(content) ? SimNetwork::Lane::bulk : SimNetwork::Lane::control;
      network.send(id, to, machine.data_incarnation, lane, encode(content));
    }
    for (auto& snapshot : output.snapshots) send_snapshot(id, std::move(snapshot));
    for (const replica::Answer& answer : output.answers)
      *calls_.at(answer.id - 1) = !answer.refusal;
  }
}

void CopiedCluster::write_log(raft::NodeId id, const replica::Output::LogWrite& write) {
  Machine& machine = machines.at(id);
  replica::Replica::Recovered& log = machine.disk.log;
  const auto former_store = machine.disk.store;
  std::set<std::string> former_keys;
  if (write.install) {
    former_keys = keys_in(at(id).state());
    machine.disk.store = machine.arrived;
    log.previous = *write.install;
    log.entries.clear();
  }
  for (const raft::Entry& entry : write.entries) {
    log.entries.resize(entry.index - log.previous.index - 1);
    log.entries.push_back(entry);
  }
  if (write.hard_state) log.hard_state = *write.hard_state;
  at(id).log_persisted(write.ready_number);
  if (!write.install) return;
  EXPECT_TRUE(std::ranges::includes(keys_in(at(id).state()), former_keys))
      << "a snapshot has taken keys from member " << id;
}

void CopiedCluster::send_snapshot(raft::NodeId from, replica::Output::Snapshot snapshot) {
  const auto store = std::make_shared<test::MemoryStorage>();
  replica::SnapshotWriter writer(std::move(snapshot.state), machines.at(from).disk.store);
  replica::SnapshotReader reader(store.get());
  while (const auto piece = *writer.next()) EXPECT_TRUE(reader.add(*piece));
  EXPECT_TRUE(reader.finish());
  const bool flows = runs(snapshot.to) && network.flows(from, snapshot.to);
  at(from).snapshot_ended(snapshot.number, flows);
  if (!flows) return;
  world.after(world.between(1ms, 500ms), [this, store, head = reader.head().value()] {
    if (!runs(head.to())) return;
    machines.at(head.to()).arrived = store;
    auto state = std::make_unique<replica::StateMachine>(*store);
    EXPECT_TRUE(state->load());
    at(head.to()).snapshot_arrived(machines.at(head.from()).data_incarnation, head,
                                   std::move(state), world.now());
    step(head.to());
  });
}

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

std::vector<std::uint64_t> seeds_to_play() {
  // NOLINTBEGIN(concurrency-mt-unsafe): one thread
  if (const char* one = std::getenv("CONCLAVE_SEED")) return {std::stoull(one)};
  const char* many = std::getenv("CONCLAVE_SEEDS");
  // NOLINTEND(concurrency-mt-unsafe)
  std::vector<std::uint64_t> seeds(many != nullptr ? std::stoull(many) : 60);
  for (std::size_t i = 0; i < seeds.size(); ++i) seeds[i] = i + 1;
  return seeds;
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
