#include "conclave/replica/storage/checkpoints.h"

#include <algorithm>
#include <utility>

#include "conclave/base/check.h"
#include "conclave/replica/storage/histories.h"

namespace conclave::replica {
namespace {

// At 16 MB a second.
Duration time_to_write(std::uint64_t bytes) {
  return std::chrono::microseconds(bytes / 16);
}

// At 100,000 records a second.
Duration time_to_commit(const mvcc::Batch& batch) {
  return time_to_write(batch.byte_count) + std::chrono::microseconds(batch.writes.size() * 10);
}

}  // namespace

Checkpoints::Checkpoints(Core& core, const mvcc::Storage& storage, Instant now)
    : core_(core),
      since_(now),
      size_bytes_(storage.size_bytes()),
      size_in_use_bytes_(storage.size_in_use_bytes()) {}

void Checkpoints::take_batch(Instant now) {
  const mvcc::Batch& pending = core_.state.store().pending_batch();
  const raft::Log& log = core_.raft.log();
  // A full log needs one more commit even if nothing new was applied: the member releases entries
  // only when a later commit proves that theirs is durable.
  const bool releases_log = log.payload_bytes() >= core_.options.max_uncommitted_bytes &&
                            core_.state.applied_index() > log.compacted().index;
  if (has_all_taken() && !releases_log) {
    since_ = now;
    flush_wanted_ = false;
    return;
  }
  if (batch_out_ || paused_ || core_.state.is_amid_entry()) return;
  const Options& options = core_.options;
  if (!flush_wanted_ && !releases_log && now - since_ < options.batch_age &&
      entry_count_ < options.batch_entries && pending.byte_count < options.batch_bytes) {
    return;
  }
  CONCLAVE_CHECK(!core_.state.is_amid_entry(), "the store gets only whole entries");
  core_.output.batch = core_.state.take_batch();
  CONCLAVE_CHECK(core_.output.batch != nullptr, "a batch with the applied index is never empty");
  batch_out_ = true;
  time_for_batch_ = time_to_commit(*core_.output.batch);
  ++taken_count_;
  flush_wanted_ = false;
  entry_count_ = 0;
  since_ = now;
  applied_in_batch_ = core_.state.applied_index();
}

std::optional<Instant> Checkpoints::next_deadline() const {
  if (batch_out_ || paused_ || entry_count_ == 0) return std::nullopt;
  return since_ + core_.options.batch_age;
}

std::uint64_t Checkpoints::number_of_current() {
  if (has_all_taken()) return taken_count_;
  flush_wanted_ = true;
  return taken_count_ + 1;
}

void Checkpoints::batch_committed(std::uint64_t size_bytes, std::uint64_t size_in_use_bytes,
                                  raft::Index kept_from) {
  CONCLAVE_CHECK(batch_out_, "no batch was on its way");
  const raft::Index stored_for_good = applied_in_committed_;
  CONCLAVE_CHECK(
      stored_for_good <= applied_in_batch_ && applied_in_batch_ <= core_.state.applied_index(),
      "the store follows the applied state in order");
  batch_out_ = false;
  size_bytes_ = size_bytes;
  size_in_use_bytes_ = size_in_use_bytes;
  core_.state.store().batch_committed();
  // A power cut may still take back this commit, but not the one before it. The state that was
  // found at the start proves nothing: after a failed sync the page cache shows pages that are on
  // no disk.
  const raft::Index proven = std::exchange(applied_in_committed_, applied_in_batch_);
  raft::Index index = proven;
  if (core_.is_grouped()) {
    // The member keeps entries for the receivers of snapshots only while the log is within its
    // limit.
    const bool is_too_long =
        core_.raft.log().payload_bytes() >= core_.options.max_uncommitted_bytes;
    index = compactable(is_too_long ? proven : std::min(proven, kept_from));
  }
  if (index <= core_.raft.log().compacted().index) return;
  CONCLAVE_CHECK(index <= stored_for_good,
                 "the log keeps what a power cut can take from the store");
  compact_log(core_, index);
  core_.output.release_log = index;
}

// The member keeps the tail of the log, so that followers that lag a little need no snapshot.
raft::Index Checkpoints::compactable(raft::Index proven) const {
  const raft::Log& log = core_.raft.log();
  raft::Index index = log.compacted().index;
  std::uint64_t bytes = log.payload_bytes();
  while (index < proven && (bytes > core_.options.kept_log_bytes ||
                            log.last_index() - index > core_.options.kept_log_entries)) {
    bytes -= log.at(++index).payload.size();
  }
  return index;
}

void Checkpoints::pause(const mvcc::Storage& next) {
  paused_ = true;
  next_size_bytes_ = next.size_bytes();
  next_size_in_use_bytes_ = next.size_in_use_bytes();
}

void Checkpoints::restart() {
  CONCLAVE_CHECK(!batch_out_, "a batch for a store that is replaced");
  paused_ = false;
  size_bytes_ = next_size_bytes_;
  size_in_use_bytes_ = next_size_in_use_bytes_;
  entry_count_ = 0;
  applied_in_batch_ = applied_in_committed_ = core_.state.applied_index();
}

// A commit that waits for a defragmentation is no sign of a bad disk, and does no harm while there
// is room for more writes.
std::uint64_t Checkpoints::awaited_batch() const {
  const std::uint64_t bytes_max = core_.options.max_uncommitted_bytes;
  const bool has_room = core_.state.store().uncommitted_bytes() < bytes_max / 2 &&
                        core_.raft.log().payload_bytes() < bytes_max;
  return batch_out_ && !(defragmentation_out_ && has_room) ? taken_count_ : 0;
}

void Checkpoints::expire(Instant now) {
  shrinking_due_ = !paused_ && !defragmentation_out_ && !core_.draining &&
                   auto_defragmenter_.is_due(size_bytes_, size_in_use_bytes_, now);
}

void Checkpoints::begin_defragmentation() {
  const bool shrinks = std::exchange(shrinking_due_, false) && !paused_;
  if ((defragmentations_.empty() && !shrinks) || defragmentation_out_) return;
  core_.output.defragment = true;
  defragmentation_out_ = true;
  ++defragmentation_count_;
  time_for_defragmentation_ = time_to_write(size_in_use_bytes_);
  if (batch_out_) time_for_defragmentation_ += 2 * time_for_batch_;  // it is copied, too
}

void Checkpoints::defragmented(bool done, std::uint64_t size_bytes,
                               std::uint64_t size_in_use_bytes) {
  CONCLAVE_CHECK(defragmentation_out_, "no defragmentation was on its way");
  defragmentation_out_ = false;
  size_bytes_ = size_bytes;
  size_in_use_bytes_ = size_in_use_bytes;
  for (const RequestId id : std::exchange(defragmentations_, {})) {
    core_.answer(id, done ? api::Reply<void>() : api::Refusal::not_defragmented);
  }
}

void Checkpoints::abandon(api::Refusal refusal) {
  for (const RequestId id : std::exchange(defragmentations_, {})) core_.answer(id, refusal);
}

}  // namespace conclave::replica
