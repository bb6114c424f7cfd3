#include "tests/sim/cluster/copied_cluster.h"

#include <cstdlib>

#include "conclave/replica/membership/forced_member.h"

namespace conclave::sim {

using namespace std::chrono_literals;

std::set<std::string> keys_in(const replica::StateMachine& state) {
  etcdserverpb::RangeRequest all;
  all.set_key(std::string(1, '\0'));
  all.set_range_end(all.key());
  const auto found = state.store().range(all);
  std::set<std::string> keys;
  for (const auto& kv : found->kvs()) keys.insert(kv.key());
  return keys;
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

CopiedCluster::Machine& CopiedCluster::add_machine(raft::NodeId id, raft::NodeId member) {
  Machine& machine = machines[id];
  machine.member = member;
  machine.data_incarnation = 100 + id;
  world.after(world.between(0ms, 100ms), [this, id] { tick(id); });
  return machine;
}

// Where `from` sends the messages for a member: to the address that it lists, and back to a caller.
std::set<raft::NodeId> CopiedCluster::machines_of(raft::NodeId member, raft::NodeId from) {
  const replica::Member* listed = at(from).state().membership().find(member);
  const std::map<raft::NodeId, raft::NodeId>& callers = machines.at(from).callers;
  std::set<raft::NodeId> found;
  for (const auto& [id, machine] : machines) {
    const bool is_listed = listed != nullptr ? listed->peer_urls.at(0) == url_of(id) : id == member;
    const bool has_called = callers.contains(member) && callers.at(member) == id;
    if (machine.member == member && (is_listed || has_called)) found.insert(id);
  }
  return found;
}

// The handshake of a link.
bool CopiedCluster::admits(raft::NodeId from, raft::NodeId to) {
  if (!runs(to)) return false;
  const Machine& caller = machines.at(from);
  Machine& called = machines.at(to);
  const auto lineage =
      caller.states_lineage && called.states_lineage ? caller.lineage : called.lineage;
  const auto checked = replica::check_peer(at(to).state().membership(), called.lineage,
                                           {caller.member, caller.data_incarnation, lineage});
  if (checked) called.callers[caller.member] = from;
  if (!checked && checked.error().is_final && runs(from)) {
    at(from).dismiss(called.member, checked.error().reason,
                     checked.error().is_given_up ? called.data_incarnation : 0);
  }
  return checked.has_value();
}

void CopiedCluster::start(raft::NodeId id) {
  if (runs(id)) return;
  Machine& machine = machines.at(id);
  replica::Options options;
  options.self = {machine.member, "n" + std::to_string(id), {url_of(id)}, {}};
  if (id <= founders_.size()) options.self = founders_.at(id - 1);
  options.joins = machine.has_joined;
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
      const bool has_lost_log = at(id).has_lost_log();
      EXPECT_TRUE(has_lost_log || processed.error().code == Errc::refused)
          << processed.error().message;
      stop(id);
      if (!has_lost_log) {
        machine.exit_reason = processed.error().message;
        return;
      }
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
      for (const raft::NodeId each : machines_of(to, id)) {
        network.send(id, each, machine.data_incarnation, lane, encode(content));
      }
    }
    for (auto& snapshot : output.snapshots) send_snapshot(id, std::move(snapshot));
    for (const replica::Answer& answer : output.answers)
      *calls_.at(answer.id - 1) = answer.reply.has_value();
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
  std::set<raft::NodeId> receivers = machines_of(snapshot.to, from);
  std::erase_if(receivers,
                [&](raft::NodeId to) { return !network.flows(from, to) || !admits(from, to); });
  at(from).snapshot_ended(snapshot.number, !receivers.empty());
  if (receivers.empty()) return;
  world.after(world.between(1ms, 500ms),
              [this, store, from, to = *receivers.begin(), head = reader.head().value()] {
                if (!runs(to)) return;
                machines.at(to).arrived = store;
                auto state = std::make_unique<replica::StateMachine>(*store);
                EXPECT_TRUE(state->load());
                at(to).snapshot_arrived(machines.at(from).data_incarnation, head, std::move(state),
                                        world.now());
                step(to);
              });
}

}  // namespace conclave::sim
