#pragma once

#include <cstdint>
#include <vector>

#include "conclave/replica/core.h"
#include "conclave/replica/storage/auto_defragmenter.h"

namespace conclave::replica {

// Commits the applied entries to the store in batches, one at a time, and releases the part of the
// log that is surely in the store. Callers of Defragment wait here, too.
class Checkpoints {
 public:
  Checkpoints(Core& core, const mvcc::Storage& storage, Instant now);

  // Counts an applied entry, which the next batch will contain.
  void entry_applied() { ++entry_count_; }
  // Requests a batch with everything applied so far, regardless of its size and age.
  void flush() { flush_wanted_ = true; }
  // Puts a batch into the output if it is due.
  void take_batch(Instant now);
  // When the next batch is due because of its age.
  std::optional<Instant> next_deadline() const;

  // Asks for a commit of everything applied so far, and returns the number of the batch that
  // completes it.
  std::uint64_t number_of_current();
  std::uint64_t committed_count() const { return batch_out_ ? taken_count_ - 1 : taken_count_; }
  // The number of the batch that the store should be committing now; 0: none.
  std::uint64_t awaited_batch() const;
  // How long a slow but sound disk may take for that batch's size.
  Duration time_for_batch() const { return time_for_batch_; }
  // Whether everything applied is committed to the store.
  bool is_settled() const { return !batch_out_ && entry_count_ == 0; }
  bool has_all_taken() const {
    return entry_count_ == 0 && core_.state.store().pending_batch().writes.empty();
  }

  // `kept_from`: entries after this index stay in the log, whatever the store has.
  void batch_committed(std::uint64_t size_bytes, std::uint64_t size_in_use_bytes,
                       raft::Index kept_from);
  std::uint64_t size_bytes() const { return size_bytes_; }
  std::uint64_t size_in_use_bytes() const { return size_in_use_bytes_; }

  // The snapshot in `next` is about to replace the store, which gets no batch until restart().
  void pause(const mvcc::Storage& next);
  void restart();

  // Replaces the file of this member's store by a copy without free pages. A call that comes while
  // a copy is being made is answered together with the others.
  void defragment(RequestId id) { defragmentations_.push_back(id); }
  void begin_defragmentation();
  void defragmented(bool done, std::uint64_t size_bytes, std::uint64_t size_in_use_bytes);
  // The number of the defragmentation that is under way; 0: none.
  std::uint64_t awaited_defragmentation() const {
    return defragmentation_out_ ? defragmentation_count_ : 0;
  }
  // How long a slow but sound disk may take for it, and for the batch before it.
  Duration time_for_defragmentation() const { return time_for_defragmentation_; }

  std::size_t callers() const { return defragmentations_.size(); }
  // Callers have no deadline, since a large file takes long to copy. Asks for a copy that is due.
  void expire(Instant now);
  void abandon(api::Refusal refusal);

 private:
  raft::Index compactable(raft::Index proven) const;

  Core& core_;
  bool paused_ = false;
  bool batch_out_ = false;
  Duration time_for_batch_{};
  std::uint64_t taken_count_ = 0;
  bool flush_wanted_ = false;
  Instant since_{};  // when the next batch began to gather
  std::uint64_t entry_count_ = 0;
  raft::Index applied_in_batch_ = 0;      // by the last batch that was taken
  raft::Index applied_in_committed_ = 0;  // by the last one that was committed
  std::uint64_t size_bytes_ = 0;
  std::uint64_t size_in_use_bytes_ = 0;
  // The sizes of the snapshot that is being installed.
  std::uint64_t next_size_bytes_ = 0;
  std::uint64_t next_size_in_use_bytes_ = 0;

  std::vector<RequestId> defragmentations_;
  bool defragmentation_out_ = false;
  std::uint64_t defragmentation_count_ = 0;
  Duration time_for_defragmentation_{};
  AutoDefragmenter auto_defragmenter_{core_.options.quota_bytes};
  bool shrinking_due_ = false;
};

}  // namespace conclave::replica
