// How a process starts with what it finds on its disk.
#include <algorithm>

#include "conclave/replica/membership/cluster_start.h"
#include "conclave/replica/membership/start_kind.h"
#include "conclave/wal/recovery.h"

#include "tests/sim/cluster/member/node.h"

namespace conclave::sim {

using namespace std::chrono_literals;

namespace {

constexpr char kLogDirectory[] = "log";

}  // namespace

replica::Options SimNode::replica_options() {
  replica::Options options;
  options.cluster_id = kClusterId;
  const std::string name = "n" + std::to_string(id());
  options.self = {id(), name, {"http://" + name}, {"http://client." + name}};
  options.self.data_incarnation = data_incarnation_;
  options.initial_members = identity_.initial_members;
  options.joins = identity_.joins;
  options.repairs = repairing_;
  options.level = level_;
  options.incarnation = random_.next() | 1;
  options.tick = kTick;
  options.election_ticks = kElectionTicks;
  options.steady_contact = kTick * kElectionTicks;
  options.request_timeout = 5s;
  // A long window lets faults meet a write that waits in it.
  options.group_commit_window = id() % 2 == 0 ? 1ms : 200ms;
  options.kept_log_entries = site_.plan.kept_log_entries;
  options.batch_age = site_.plan.batch_age;
  options.quota_bytes = site_.plan.quota_bytes;
  if (id() % 2 == 0) options.quota_bytes += options.quota_bytes / 2;
  // With so little memory, leaders refuse writes and followers drop entries while the store lags.
  if (site_.plan.has(Fault::little_space) && site_.plan.has(Fault::slow_disk)) {
    options.max_uncommitted_bytes = site_.plan.quota_bytes / 16;
    options.kept_log_bytes = options.max_uncommitted_bytes / 2;
    options.batch_bytes = options.max_uncommitted_bytes / 4;
  }
  if (site_.plan.slice_work > 0) {
    options.apply_slice.work = site_.plan.slice_work;
    options.held_events_max.count = 1 + id() % 3;
  }
  options.retention.age = site_.plan.history;
  options.retention.yields_to_quota = true;
  options.progress_interval = 3s;
  return options;
}

wal::Options SimNode::log_options() const {
  wal::Options options;
  options.segment_bytes = 32 << 10;
  options.zero_ahead_bytes = 2 << 10;
  return options;
}

void SimNode::start() {
  if (state_ != State::stopped || removed_ || asks_peers_) return;
  if (lacks_volume_) return ask_peers();
  const Result<raft::Index> applied = replica::StateMachine::stored_index(*storage_);
  CONCLAVE_CHECK(applied, "the simulated store can be read");
  const auto label = wal::read_metadata(*disk_, kLogDirectory);
  if (!label) return retry_start(label.error());
  replica::FoundParts parts{.has_log = label->has_value(),
                            .has_later_files = has_identity_,
                            .stored_index = *applied,
                            .knows_founders = has_founding_log_,
                            .joined = identity_.joins,
                            .repairs = repairing_,
                            .installs = installing_};
  if (kind_of_start(parts) == replica::StartKind::lost_log) return repair_lost_parts();
  wal::Options options = log_options();
  if (!installing_ && *applied > 0) options.applied_index = *applied;
  Result<wal::Recovered> recovered = wal::Log::open(*disk_, kLogDirectory, options);
  if (recovered && lost_nothing(*recovered)) {
    parts.has_log = true;
    parts.log_begins_after = recovered->previous_index;
    const replica::StartKind kind = kind_of_start(parts);
    if (kind == replica::StartKind::lost_store) {
      recovered->log.reset();
      return repair_lost_parts();
    }
    damaged_ = false;
    perhaps_overwritten_ = kNothing;
    return open(*std::move(recovered), kind == replica::StartKind::build_store);
  }
  if (!recovered && recovered.error().code != Errc::corrupt) {
    disk_->kill_process();
    return retry_start(recovered.error());
  }
  if (!damaged_) {
    site_.trace.violation("node ", id(), " lost what its log had synced: ",
                          recovered ? "entries or a vote" : recovered.error().message);
  }
  if (recovered) recovered->log.reset();
  set_aside();
  start();
}

void SimNode::repair_lost_parts() {
  if (!lacks_parts_ && !damaged_)
    site_.trace.violation("node ", id(), " misses a part of its data");
  set_aside();
  start();
}

// A log that ends in damage looks like one whose last write was torn, so this checks that nothing
// durable is missing.
bool SimNode::lost_nothing(const wal::Recovered& recovered) const {
  const raft::HardState& found = recovered.hard_state;
  if (found.term < durable_hard_state_.term) return false;
  if (found.term == durable_hard_state_.term && durable_hard_state_.vote != 0 &&
      found.vote != durable_hard_state_.vote) {
    return false;
  }
  if (installing_) return true;  // the log is about to begin anew
  const raft::Index end = std::min<raft::Index>(durable_.terms.size(), perhaps_overwritten_);
  for (raft::Index index = recovered.previous_index + 1; index < end; ++index) {
    const std::uint64_t place = index - recovered.previous_index - 1;
    if (durable_.terms[index] == 0) continue;
    if (place >= recovered.entries.size() ||
        recovered.entries[place].term != durable_.terms[index]) {
      return false;
    }
  }
  return true;
}

// The node puts its data aside, and gets everything anew from the others.
void SimNode::set_aside() {
  site_.trace.note("node ", id(), " puts its damaged data aside");
  disk_ = std::make_unique<test::SimulatedDisk>();
  storage_ = std::make_shared<test::MemoryStorage>();
  damaged_ = lacks_parts_ = installing_ = has_founding_log_ = false;
  repairing_ = true;
  lost_ = std::exchange(durable_, {});
  durable_hard_state_ = {};
}

Result<void> SimNode::settle_log(wal::Recovered& recovered) {
  raft::LogPosition place;
  const bool untouched = recovered.previous_index == 0 && recovered.entries.empty() &&
                         recovered.hard_state == raft::HardState{};
  if (installing_) {
    replica::StateMachine state(*storage_);
    if (Result<void> loaded = state.load(); !loaded) return loaded;
    place = {state.applied_term(), state.applied_index()};
    if (recovered.previous_index == place.index) {
      installing_ = false;
      return {};
    }
  } else if (untouched && !identity_.joins && !repairing_) {
    place = {1, 1};
  } else {
    return {};
  }
  if (auto moved = recovered.log->restart_after(place.index, place.term); !moved) return moved;
  if (auto synced = recovered.log->sync(); !synced) return synced.error();
  installing_ = false;
  recovered.previous_index = place.index;
  recovered.previous_term = place.term;
  recovered.entries.clear();
  durable_.terms.assign(place.index + 1, 0);
  durable_.installed = place.index;
  return {};
}

// Everything that a log returns when it is opened is on disk.
void SimNode::note_recovered(const wal::Recovered& recovered) {
  durable_hard_state_ = recovered.hard_state;
  durable_.terms.resize(recovered.previous_index + 1, 0);
  for (const raft::Entry& entry : recovered.entries) durable_.terms.push_back(entry.term);
}

Result<void> SimNode::build_store(const wal::Recovered& recovered) {
  const auto batch = replica::rebuild_store(*storage_, identity_.initial_members, recovered.entries,
                                            recovered.hard_state.commit);
  if (!batch) {
    site_.trace.violation("node ", id(), " cannot make its store: ", batch.error().message);
    return batch.error();
  }
  const Result<void> committed = storage_->commit(**batch);
  return committed ? storage_->sync() : committed;
}

void SimNode::open(wal::Recovered recovered, bool builds_store) {
  Result<void> settled = settle_log(recovered);
  if (settled && builds_store) settled = build_store(recovered);
  if (!settled) {
    recovered.log.reset();
    disk_->kill_process();
    return retry_start(settled.error());
  }
  has_identity_ = true;
  lacks_parts_ = false;
  note_recovered(recovered);
  auto replica = replica::Replica::create(replica_options(), *storage_,
                                          {recovered.hard_state,
                                           {recovered.previous_term, recovered.previous_index},
                                           std::move(recovered.entries)},
                                          Random(random_.next()), local_now());
  if (!replica) {
    return site_.trace.violation("node ", id(), " does not start: ", replica.error().message);
  }
  log_ = std::move(recovered.log);
  replica_ = *std::move(replica);
  ++life_;
  state_ = State::running;
  seen_ = 0;
  next_tick_ = steady_now() + site_.world.between(0ms, kTick);
  site_.trace.note("node ", id(), " starts at ", replica_->state().applied_index(), ", log to ",
                   replica_->raft().log().last_index(), repairing_ ? ", to be repaired" : "");
  site_.process_started(id());
  wake();
}

void SimNode::retry_start(const Error& error) {
  site_.trace.note("node ", id(), " is to start again: ", error.message);
  site_.world.after(site_.world.between(50ms, 2s), [this, life = life_] {
    if (life == life_) start();
  });
}

std::unique_ptr<replica::Replica> SimNode::clone_into(test::MemoryStorage& storage) {
  mvcc::Batch batch;
  for (const auto table : {mvcc::Table::records, mvcc::Table::leases, mvcc::Table::meta}) {
    const auto add = [&](std::string_view key, std::string_view value) {
      batch.writes.push_back({table, std::string(key), std::string(value)});
      return true;
    };
    storage_->scan(table, "", "", add).value();
  }
  storage.commit(batch).value();
  return replica::Replica::create(replica_options(), storage, {}, Random(1), local_now()).value();
}

void SimNode::damage_log() {
  const auto names = disk_->model().list(kLogDirectory);
  if (state_ != State::stopped || names.empty()) return;
  const std::string path = std::string(kLogDirectory) + "/" + names[random_.below(names.size())];
  const std::uint64_t bytes = disk_->model().contents(*disk_->model().find(path)).size();
  if (bytes == 0) return;
  // Only in the part with records: the rest of a segment is zeros, where a flipped bit has no
  // effect.
  const std::uint64_t bit = random_.below(std::min<std::uint64_t>(bytes, 8 << 10) * 8);
  disk_->flip_bit(path, bit);
  damaged_ = true;
  site_.trace.note("node ", id(), " has bit ", bit, " of ", path, " flipped");
}

void SimNode::lose_parts(Parts parts) {
  if (state_ != State::stopped) return;
  if (parts.log) disk_ = std::make_unique<test::SimulatedDisk>();
  if (parts.store) storage_ = std::make_shared<test::MemoryStorage>();
  lacks_parts_ = true;
  site_.trace.note("node ", id(), " loses", parts.log ? " its log" : "",
                   parts.store ? " its store" : "");
}

// The member gets a new disk: it has forgotten everything, and its data have a new incarnation.
void SimNode::wipe() {
  if (state_ != State::stopped) return;
  disk_ = std::make_unique<test::SimulatedDisk>();
  storage_ = std::make_shared<test::MemoryStorage>();
  data_incarnation_ = random_.next() | 1;
  wiped_ = true;
  installing_ = repairing_ = damaged_ = lacks_parts_ = has_identity_ = false;
  has_founding_log_ = !identity_.joins;
  lost_ = std::exchange(durable_, {});
  durable_hard_state_ = {};
  site_.trace.note("node ", id(), " is wiped");
}

}  // namespace conclave::sim
