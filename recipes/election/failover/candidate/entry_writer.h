#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "conclave/base/backoff.h"
#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/election/failover/candidate/candidate_context.h"
#include "conclave/machine/actions.h"
#include "conclave/session/fence.h"

namespace conclave::election {

// What a candidate tells others of its role.
struct PublishedRole {
  enum class Kind : std::uint8_t { none, leader, follower };
  Kind kind = Kind::none;
  // Of a leader: its key in the queue, and the value of Keys::ready. That is empty while a
  // leader is promoted again after a pause.
  std::string key{};
  Fence fence{};
  std::string ready{};

  friend bool operator==(const PublishedRole&, const PublishedRole&) = default;
};

// The part of a candidate's machine that keeps its entry and its announcements in the store, for
// one session. Every write also rewrites the entry and compares the entry's revision, so a delayed
// one cannot undo a later one.
class EntryWriter {
 public:
  EntryWriter(CandidateContext& context, std::string entry_key, LeaseId lease)
      : context_(context), entry_key_(std::move(entry_key)), lease_(lease) {}

  // Sends a transaction, if the store has something else and none is under way.
  // `record_key`: where a copy of the entry is kept without a lease; empty: nowhere.
  void keep(Instant now, const std::string& entry, const std::string& record_key,
            const PublishedRole& role);
  // Somebody may have deleted one of the keys, so the next write has them all.
  void invalidate() { ++wanted_serial_; }
  // For the answer to request(). Errors: the store has refused; the writer tries again even so.
  Result<void> on_txn(Instant now, const Result<TxnResult>& answer);

  const std::string& entry_key() const { return entry_key_; }
  bool is_answered() const { return is_answered_; }  // has the store answered any write?
  bool has_entry() const { return entry_revision_ != 0; }
  // Whether the store has the role that was last given to keep(), as of revision().
  bool is_published() const { return published_serial_ == wanted_serial_; }
  // Whether it has no other role at least; a full store takes only that half.
  bool is_withdrawn() const { return withdrawn_serial_ == wanted_serial_; }
  // Whether the store has everything that was last given to keep().
  bool is_written() const { return is_published() && request_ == 0 && !stored_entry_.empty(); }
  std::int64_t revision() const { return entry_revision_; }
  std::uint64_t request() const { return request_; }  // the unanswered one; 0: none

 private:
  void add_removals(Txn& txn) const;
  void add_announcements(Txn& txn) const;

  CandidateContext& context_;
  std::string entry_key_;
  LeaseId lease_;
  PublishedRole wanted_;
  // Counts the changes of `wanted_`. The other three say which of them was last sent, is in the
  // store, and has had its removals carried out.
  std::uint64_t wanted_serial_ = 1;
  std::uint64_t sent_serial_ = 0;
  std::uint64_t published_serial_ = 0;
  std::uint64_t withdrawn_serial_ = 0;
  std::string sent_entry_;
  std::string stored_entry_;
  std::int64_t entry_revision_ = 0;
  bool is_answered_ = false;
  std::uint64_t request_ = 0;
  bool only_removes_ = false;  // the request that is under way
  bool is_full_ = false;
  Instant retry_at_{};
  Backoff backoff_ = machine::kRetryBackoff;
};

}  // namespace conclave::election
