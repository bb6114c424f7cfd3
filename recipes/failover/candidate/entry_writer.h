#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "conclave/base/backoff.h"
#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/failover/candidate/candidate_context.h"
#include "conclave/machine/actions.h"
#include "conclave/session/fence.h"
#include "conclave/store/lasting_refusal.h"

namespace conclave::election {

struct PublishedRole {
  enum class Kind : std::uint8_t { none, leader, follower };
  Kind kind = Kind::none;
  // The next three fields are set only for a leader. `key` is the leader's key in the queue.
  std::string key{};
  Fence fence{};
  // The value of the key that announces the promotion. It is empty during a promotion on --resume.
  std::string ready{};

  friend bool operator==(const PublishedRole&, const PublishedRole&) = default;
};

// Writes a candidate's status key (its Entry) and its registry keys during one session. Each write
// checks and advances the status key's revision, so a delayed write cannot undo a later one.
class EntryWriter {
 public:
  EntryWriter(CandidateContext& context, std::string entry_key, LeaseId lease)
      : context_(context), entry_key_(std::move(entry_key)), lease_(lease) {}

  // Writes `entry` and the keys for `role`, unless they are already stored or a write is in flight.
  // If `record_key` is not empty, a copy of `entry` is also written to that key, without a lease.
  void keep(Instant now, const std::string& entry, const std::string& record_key,
            const PublishedRole& role);
  // Makes the next write include all keys, because somebody may have deleted one.
  void invalidate() { ++wanted_serial_; }
  // Handles the response to the write with the id request(). Returns an error if the store has
  // refused the write, which is retried in any case.
  Result<void> on_txn(Instant now, const Result<TxnResult>& response);

  const std::string& entry_key() const { return entry_key_; }
  bool is_answered() const { return is_answered_; }
  bool has_entry() const { return entry_revision_ != 0; }
  // Whether the store has the keys for the current role, as of revision().
  bool is_published() const { return published_serial_ == wanted_serial_; }
  // Whether the keys of the previous role have been deleted. Deleting works even in a full store.
  bool is_withdrawn() const { return withdrawn_serial_ == wanted_serial_; }
  // Whether the store has everything that was last given to keep().
  bool is_written() const { return is_published() && request_ == 0 && !stored_entry_.empty(); }
  std::int64_t revision() const { return entry_revision_; }
  std::uint64_t request() const { return request_; }

 private:
  void add_removals(Txn& txn) const;
  void add_announcements(Txn& txn) const;
  void delete_stand_ins(Txn& txn) const;

  CandidateContext& context_;
  std::string entry_key_;
  LeaseId lease_;
  PublishedRole wanted_;
  // Incremented whenever the keys that announce the candidate's role have to be written anew.
  std::uint64_t wanted_serial_ = 1;
  std::uint64_t sent_serial_ = 0;       // `wanted_serial_` when the last write was sent
  std::uint64_t published_serial_ = 0;  // the last serial whose keys were stored
  std::uint64_t withdrawn_serial_ = 0;  // the last serial for which old roles' keys were deleted
  std::string sent_entry_;
  std::string stored_entry_;
  std::int64_t entry_revision_ = 0;
  bool is_answered_ = false;
  std::uint64_t request_ = 0;
  bool only_removes_ = false;  // the pending transaction only deletes, because the store is full
  bool is_full_ = false;
  Instant retry_at_{};
  Backoff backoff_ = machine::kRetryBackoff;
  LastingRefusal lasting_refusal_;
};

}  // namespace conclave::election
