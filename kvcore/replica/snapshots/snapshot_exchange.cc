#include "conclave/replica/snapshots/snapshot_exchange.h"

#include <algorithm>
#include <limits>
#include <utility>

namespace conclave::replica {

std::uint64_t SnapshotExchange::begin(raft::NodeId to, raft::Term term) {
  const std::uint64_t number = next_number_++;
  SnapshotState state = core_.state.snapshot_state(core_.options.cluster_id);
  if (to != 0) {
    state.head.set_from(core_.options.self.id);
    state.head.set_to(to);
    state.head.set_term(term);
    queue_writes_.write_to(state.head);
  }
  sending_.push_back({number, to, core_.state.applied_index(), checkpoints_.number_of_current(),
                      std::move(state), mvcc::Hold(core_.state.store(), 0)});
  return number;
}

void SnapshotExchange::hand_out() {
  for (Sending& sending : sending_) {
    if (!sending.state) continue;
    const bool store_has_all = sending.batch <= checkpoints_.committed_count();
    if (!store_has_all) continue;
    core_.output.snapshots.push_back({sending.number, sending.to, *std::move(sending.state)});
    sending.state.reset();
  }
}

void SnapshotExchange::ended(std::uint64_t number, bool sent) {
  const auto ended = std::ranges::find(sending_, number, &Sending::number);
  CONCLAVE_CHECK(ended != sending_.end(), "a snapshot ended that was not begun");
  const raft::NodeId to = ended->to;
  sending_.erase(ended);
  // The leader sends a second snapshot if the follower reports a lost log during the first. The
  // follower accepts only one, so report no failure while the other is in flight: raft would start
  // a third.
  const bool may_arrive = std::ranges::contains(sending_, to, &Sending::to);
  if (to != 0 && (sent || !may_arrive)) core_.raft.report_snapshot(to, sent);
}

raft::Index SnapshotExchange::kept_from() const {
  raft::Index first = std::numeric_limits<raft::Index>::max();
  for (const Sending& sending : sending_) first = std::min(first, sending.index);
  return first;
}

void SnapshotExchange::arrived(const raft::Message& message, std::unique_ptr<StateMachine> state) {
  CONCLAVE_CHECK(arrived_ == nullptr, "one snapshot at a time");
  arrived_ = std::move(state);
  core_.raft.step(message);
}

void SnapshotExchange::discard_unwanted() {
  if (arrived_ == nullptr || installing_) return;
  arrived_.reset();
  core_.output.discard_arrived = true;
}

void SnapshotExchange::install(const raft::Ready& ready) {
  CONCLAVE_CHECK(arrived_ != nullptr && ready.snapshot->index == arrived_->applied_index(),
                 "only a snapshot whose bytes are here is offered");
  installing_ = ready.number;
  checkpoints_.pause(arrived_->store().storage());
  core_.output.log_writes.push_back(
      {ready.number, ready.entries, ready.hard_state, true,
       raft::LogPosition{ready.snapshot->term, ready.snapshot->index}});
}

void SnapshotExchange::finish_installation() {
  installing_.reset();
  core_.state.take_over(std::move(*arrived_));
  arrived_.reset();
  core_.clock.observe(core_.state.cluster_time_ms());
  checkpoints_.restart();
  // Some outgoing snapshots may still wait for a commit of the old store. Drop those for followers,
  // which the current leader now serves, and retake those for clients from the new state.
  std::erase_if(sending_, [](const Sending& each) { return each.state && each.to != 0; });
  for (Sending& each : sending_) {
    if (!each.state) continue;
    each.state = core_.state.snapshot_state(core_.options.cluster_id);
    each.batch = checkpoints_.committed_count();  // the new store has all of it
  }
}

}  // namespace conclave::replica
