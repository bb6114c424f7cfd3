// The threads of log and store, as jobs on virtual time.
#include <algorithm>

#include "tests/sim/cluster/member/node.h"

namespace conclave::sim {

using namespace std::chrono_literals;

namespace {

constexpr std::uint64_t kNever = std::uint64_t{1} << 60;
constexpr std::uint64_t kCallsOfAJob = 6;
constexpr Duration kUsualJobMax = 1500us;

}  // namespace

void SimNode::run_later(Duration delay, Event job) {
  site_.world.after(delay, [this, life = life_, job = std::move(job)] {
    if (life != life_) return;
    if (state_ == State::paused) {
      held_jobs_.push_back(job);
    } else {
      job();
    }
  });
}

Duration SimNode::job_time() {
  const bool slow = slow_job_max_ > Duration(0) && site_.world.chance(1, 3);
  return slow ? site_.world.between(1ms, slow_job_max_) : site_.world.between(100us, kUsualJobMax);
}

void SimNode::begin_log_job() {
  for (auto& write : disk_order_.take_log_writes(drain_.has_value())) {
    log_queue_.push_back(std::move(write));
  }
  if (log_busy_ || (log_queue_.empty() && !release_)) return;
  log_busy_ = true;
  log_job_ = std::exchange(log_queue_, {});
  const Duration time = job_time();
  log_slow_ = time > kUsualJobMax;
  run_later(time, [this] { finish_log_job(); });
}

void SimNode::hang_log(bool hangs) {
  log_hangs_ = hangs;
  if (hangs || !log_job_hangs_) return;
  run_later(job_time(), [this] {
    if (log_job_hangs_) finish_log_job();
  });
}

// Counts the ticks at which this member hears a leader that is ahead of it, and applies nothing.
void SimNode::check_stale_watches() {
  constexpr int kTicksMax = 70;
  const raft::Index applied = replica_->state().applied_index();
  const SimNode* leader = site_.find(replica_->raft().leader());
  const bool is_behind = leader != nullptr && leader->is_running() && leader->leads() &&
                         leader->replica()->raft().log().settled() > applied;
  const bool is_stuck = std::exchange(applied_at_tick_, applied) == applied;
  ticks_behind_ = is_behind && is_stuck ? ticks_behind_ + 1 : 0;
  if (ticks_behind_ >= kTicksMax && !sinks_.empty()) {
    site_.trace.violation("node ", id(), " applies nothing, and keeps its watch streams");
  }
}

void SimNode::finish_log_job() {
  log_job_hangs_ = log_hangs_;
  if (log_job_hangs_) return;
  log_busy_ = false;
  Result<void> done = do_log_job();
  if (done && !log_job_.empty()) {
    post([this, number = log_job_.back().ready_number] {
      replica_->log_persisted(number);
      if (disk_order_.complete_installation(number)) old_storage_.reset();
    });
  }
  log_job_.clear();
  if (done) done = log_->prepare_next_segment();
  if (const auto release = std::exchange(release_, std::nullopt); done && release) {
    done = log_->release(*release);
  }
  if (!done) return fail(done.error(), disk_trouble_);
  begin_log_job();
  finish_drain();
}

Result<void> SimNode::do_log_job() {
  bool must_sync = false;
  // Until the job is done, any part of it may be on disk.
  for (const auto& write : log_job_) {
    if (write.install) perhaps_overwritten_ = 0;
    if (write.entries.empty()) continue;
    perhaps_overwritten_ = std::min(perhaps_overwritten_, write.entries.front().index);
  }
  for (const auto& write : log_job_) {
    if (write.install) {
      auto restarted = log_->restart_after(write.install->index, write.install->term);
      if (!restarted) return restarted;
    }
    if (auto appended = log_->append(write.entries, write.hard_state); !appended) return appended;
    must_sync = must_sync || write.must_sync;
  }
  if (!must_sync) return {};
  if (Result<raft::Index> synced = log_->sync(); !synced) return synced.error();
  for (const auto& write : log_job_) note_durable(write);
  perhaps_overwritten_ = kNothing;
  return {};
}

// If the process dies after it has swapped the stores but before it has reset the log, the next
// start resets the log.
void SimNode::exchange_stores(const raft::LogPosition& position) {
  CONCLAVE_CHECK(arrived_storage_ != nullptr, "only a snapshot that has arrived is installed");
  site_.trace.note("node ", id(), " installs the snapshot of ", position.index);
  old_storage_ = std::exchange(storage_, std::exchange(arrived_storage_, nullptr));
  installing_ = true;
  durable_.installed = position.index;
}

void SimNode::note_durable(const replica::Output::LogWrite& write) {
  if (write.install) {
    installing_ = false;
    durable_.terms.assign(write.install->index + 1, 0);
  }
  for (const raft::Entry& entry : write.entries) {
    durable_.terms.resize(entry.index, 0);
    durable_.terms.push_back(entry.term);
  }
  if (write.hard_state) durable_hard_state_ = *write.hard_state;
}

bool SimNode::has_durable(raft::Index index, raft::Term term) const {
  return durable_.has(index, term) || lost_.has(index, term);
}

void SimNode::begin_store_job() {
  if (const auto position = disk_order_.take_exchange()) exchange_ = position;
  if (store_busy_ || (store_job_ == nullptr && !exchange_ && !defragmentation_)) return;
  store_busy_ = true;
  run_later(job_time(), [this] { finish_store_job(); });
}

void SimNode::hang_store(bool hangs) {
  store_hangs_ = hangs;
  if (hangs || !std::exchange(store_job_hangs_, false)) return;
  run_later(job_time(), [this] { finish_store_job(); });
}

// Counts the ticks at which this member keeps the leadership although its commit hangs, and another
// member could take over. A commit may wait for a defragmentation for longer.
void SimNode::check_hung_leader() {
  const raft::Node& raft = replica_->raft();
  if (!leads() || !store_job_hangs_ || store_job_ == nullptr || defragmentation_ ||
      raft.transferring_to() != 0) {
    ticks_as_hung_leader_ = 0;
    return;
  }
  const bool has_successor = std::ranges::any_of(raft.progress(), [&](const auto& each) {
    const SimNode* other = site_.find(each.first);
    return other != nullptr && other->is_well() && raft.config().is_voter(each.first) &&
           each.second.reachable && !each.second.voteless;
  });
  if (has_successor && ++ticks_as_hung_leader_ == 5 * kElectionTicks) {
    site_.trace.violation("node ", id(), " keeps the leadership, and its store hangs");
  }
}

void SimNode::finish_store_job() {
  store_job_hangs_ = store_hangs_;
  if (store_job_hangs_) return;
  store_busy_ = false;
  if (const auto batch = std::exchange(store_job_, nullptr)) {
    if (Result<void> committed = storage_->commit(*batch); !committed) {
      return fail(committed.error(), false);
    }
    post([this] {
      replica_->batch_committed(storage_->size_bytes(), storage_->size_in_use_bytes());
    });
  } else if (const auto position = std::exchange(exchange_, std::nullopt)) {
    exchange_stores(*position);
    disk_order_.exchanged();
  } else if (std::exchange(defragmentation_, false)) {
    post([this, done = site_.world.chance(4, 5)] {
      replica_->defragmented(done, storage_->size_bytes(), storage_->size_in_use_bytes());
    });
  }
  begin_store_job();
  begin_log_job();
  finish_drain();
}

// Simulates the end of the process: each job in flight has done none, some or all of its work.
void SimNode::cut_jobs_short() {
  if (log_busy_ && !log_job_.empty() && site_.world.chance(2, 3)) {
    const auto how = site_.world.chance(1, 2) ? test::SimulatedDisk::Fault::short_write
                                              : test::SimulatedDisk::Fault::io_error;
    disk_->fail_call(random_.below(kCallsOfAJob), how);
    const Result<void> ignored = do_log_job();
    site_.trace.note("node ", id(), ignored ? " had just written" : " was writing");
    disk_->fail_call(kNever, how);
  }
  if (store_busy_ && store_job_ != nullptr && site_.world.chance(1, 2)) {
    const Result<void> ignored = storage_->commit(*store_job_);
    CONCLAVE_CHECK(ignored, "the simulated store takes every batch");
  } else if (store_busy_ && store_job_ == nullptr && exchange_ && site_.world.chance(1, 2)) {
    exchange_stores(*exchange_);
  }
}

void SimNode::fail_next_sync() {
  if (state_ == State::stopped) return;
  disk_trouble_ = true;
  disk_->fail_call(random_.below(kCallsOfAJob), test::SimulatedDisk::Fault::io_error);
}

void SimNode::fill_disk() {
  disk_trouble_ = true;
  disk_->limit_size(1);
}

void SimNode::free_disk() {
  disk_trouble_ = false;
  disk_->limit_size(kNever);
  disk_->fail_call(kNever, test::SimulatedDisk::Fault::io_error);
}

}  // namespace conclave::sim
