#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "conclave/election/failover/candidate/candidate_context.h"
#include "conclave/election/failover/candidate/entry_writer.h"

namespace conclave::election {

// The sessions of a candidate, one after the other, and the keys that it keeps on their leases
// beside the queue: its entry and its announcements.
class CandidateSession {
 public:
  struct Link {
    LeaseId lease = 0;
    std::uint32_t id = 0;  // drawn at random for each session
  };
  static constexpr machine::WatchId kAnnouncementWatch{SnapshotReader::kWatches};

  explicit CandidateSession(CandidateContext& context) : context_(context) {}

  void open_if_due(Instant now);
  // Call this only while the service is not being demoted. Until then the store may have the key of
  // the term, which keeps the other candidates back.
  void end_former_sessions(Instant now);
  // The same for the sessions of earlier processes. Call it only if no demotion is owed.
  void end_sessions_of_predecessors(Instant now, const Snapshot& snapshot);
  // `queue_key`: the candidate's key in the queue; empty: it has none. `is_recorded`: the entry
  // also replaces the candidate's record.
  void publish(Instant now, const Entry& entry, bool is_recorded, const PublishedRole& role,
               const std::string& queue_key);
  // Somebody may have deleted one of the keys, so they are written again.
  void invalidate();

  void on_opened(Instant now, const Result<Link>& link);
  void on_lost(Instant now, const Error& reason);
  void on_snapshot(const Snapshot& snapshot);
  // A watch has ended because the store lacks its revisions.
  void on_history_lost(const Error& cause);
  // Ignores the answers to requests of others.
  void on_txn(Instant now, std::uint64_t request, const Result<TxnResult>& answer);
  void on_announcement_watch(const WatchNotice& notice);

  const Link& link() const { return link_; }
  // Whether a session is open, and the store has answered in it.
  bool is_connected() const { return is_open() && (!writer_ || writer_->is_answered()); }
  // Whether a key can be put into the queue now. The entry comes first.
  bool may_enqueue() const { return is_open() && (!writer_ || writer_->has_entry()); }
  // The store is a backup with the same cluster id. It has this session's lease, and perhaps its
  // keys of earlier terms, which nothing but the session's end would remove.
  bool is_rolled_back() const { return phase_ == Phase::rolled_back; }
  // The store has refused the entry, so this candidate is a foreign one to all others.
  bool is_foreign() const { return is_foreign_; }
  // Whether the store has no announcement left of an earlier role.
  bool is_withdrawn() const { return !writer_ || writer_->is_withdrawn(); }
  bool is_written() const { return writer_ && writer_->is_written(); }
  std::string entry_key() const { return writer_ ? writer_->entry_key() : ""; }

 private:
  enum class Phase : std::uint8_t { closed, opening, open, rolled_back };
  bool is_open() const { return phase_ >= Phase::open; }
  void on_revision_went_back();
  void stop_watch();
  const std::string& paced(Instant now, const Entry& entry);

  CandidateContext& context_;
  Phase phase_ = Phase::closed;
  Instant open_at_{};                  // no session is opened earlier
  Link link_;                          // valid while is_open()
  bool is_foreign_ = false;            // never reset
  std::optional<EntryWriter> writer_;  // set while is_open(), unless is_foreign_
  std::string watched_key_;            // the announcement that is watched; empty: none
  std::int64_t read_revision_ = 0;     // of this session's latest snapshot
  // Of lost sessions. Each is revoked at once, and again when the store has answered.
  std::vector<LeaseId> lost_leases_;
  bool has_tried_revoking_ = false;
  // The entry that was last passed to the writer, as it is and without its numbers.
  std::string paced_entry_;
  std::string paced_facts_;
  Instant paced_until_{};
  Instant revoke_predecessor_at_{};  // no earlier process is looked for before this time
};

}  // namespace conclave::election
