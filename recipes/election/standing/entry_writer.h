#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "conclave/base/backoff.h"
#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/election/standing/entries.h"
#include "conclave/machine/actions.h"
#include "conclave/session/fence.h"

namespace conclave::election {

// A key that a candidate has for as long as it is in some role, such as an instance of a service.
// That of the leader is the same for all candidates, so that it cannot name two.
struct Announcement {
  std::string key{};  // empty: none
  std::string value{};
};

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
  EntryWriter(Keys keys, std::string entry_key, LeaseId lease, Announcement as_leader,
              Announcement as_follower);

  // Returns the transaction to send, if the store has something else and none is under way.
  // `record_key`: where a copy of the entry is kept without a lease; empty: nowhere.
  std::optional<Txn> keep(Instant now, const std::string& entry, const std::string& record_key,
                          const PublishedRole& role);
  // Somebody may have deleted one of the keys, so the next write has them all.
  void invalidate() { ++wanted_serial_; }
  // Errors: the store has refused; the writer tries again all the same.
  Result<void> on_txn(Instant now, const Result<TxnResult>& answer);

  const std::string& entry_key() const { return entry_key_; }
  bool is_answered() const { return is_answered_; }  // has the store answered any write?
  bool has_entry() const { return entry_revision_ != 0; }
  // Whether the store has the role that was last given to keep(), as of revision().
  bool is_published() const { return published_serial_ == wanted_serial_; }
  // Whether it has no other role at least; a full store takes only that half.
  bool is_withdrawn() const { return withdrawn_serial_ == wanted_serial_; }
  // Whether the store has everything that was last given to keep().
  bool is_written() const { return is_published() && !pending_ && !stored_entry_.empty(); }
  std::int64_t revision() const { return entry_revision_; }
  Instant timer() const { return retry_at_; }

 private:
  void add_removals(Txn& txn) const;
  void add_announcements(Txn& txn) const;

  Keys keys_;
  std::string entry_key_;
  LeaseId lease_;
  Announcement as_leader_;
  Announcement as_follower_;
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
  bool pending_ = false;
  bool only_removes_ = false;  // the request that is under way
  bool is_full_ = false;
  Instant retry_at_ = Instant::max();
  Backoff backoff_ = machine::kRetryBackoff;
};

}  // namespace conclave::election
