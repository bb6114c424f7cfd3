#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "conclave/failover/candidate/candidate_context.h"
#include "conclave/failover/candidate/entry_writer.h"
#include "conclave/failover/failsafe/cold_start.h"

namespace conclave::election {

// Opens a candidate's sessions one after another. This class also maintains the candidate's status
// key and its registry keys on the session's lease. It does not handle the queue key.
class CandidateSession {
 public:
  struct Link {
    LeaseId lease = 0;
    std::uint32_t id = 0;  // drawn at random for each session
  };
  static constexpr machine::WatchId kAnnouncementWatch{SnapshotReader::kWatches};

  explicit CandidateSession(CandidateContext& context) : context_(context) {}

  void open_if_due(Instant now);
  // Revokes the leases of lost sessions. Call this only after the service is demoted, because the
  // leader's key on such a lease is what stops other candidates from leading.
  void end_former_sessions(Instant now);
  // Revokes the leases of this candidate's dead processes, and any old lease of this process that a
  // restore has brought back. `own_run` identifies this process in failsafe mode, and is otherwise
  // 0. Call this only if no demotion is due.
  void end_sessions_of_predecessors(Instant now, const Snapshot& snapshot, std::int64_t own_run);
  // Writes the candidate's status and its registry keys. With `is_recorded`, a copy of the status
  // is also stored without a lease. `queue_key` is empty if the candidate is not in the queue.
  void publish(Instant now, const Entry& entry, bool is_recorded, const PublishedRole& role,
               const std::string& queue_key);
  // Makes the next publish() write all keys again, because somebody may have deleted one.
  void invalidate();

  void on_opened(Instant now, const Result<Link>& link);
  void on_lost(Instant now, const Error& reason);
  void on_snapshot(const Snapshot& snapshot);
  // Call this when a watch has ended because the store no longer has its revisions.
  void on_history_lost(const Error& cause);
  void on_txn(Instant now, std::uint64_t request, const Result<TxnResult>& response);
  void on_announcement_watch(const WatchNotice& notice);

  const Link& link() const { return link_; }
  // Whether a session is open, and the store has answered the first write of the entry.
  bool is_connected() const { return is_open() && (!writer_ || writer_->is_answered()); }
  // Whether the candidate may join the election's queue. It must publish its status first.
  bool may_enqueue() const { return is_open() && (!writer_ || writer_->has_entry()); }
  // Whether the store was restored from a backup that has this session's lease. The restore may
  // have brought back our old queue keys on that lease, so the session must be closed.
  bool is_rolled_back() const { return phase_ == Phase::rolled_back; }
  // Whether the store has denied us permission to publish our status. Other candidates then treat
  // us like etcdctl, which has no priority and cannot hand over.
  bool is_foreign() const { return is_foreign_; }
  // Whether the keys that announced the candidate's previous role have been deleted.
  bool is_withdrawn() const { return !writer_ || writer_->is_withdrawn(); }
  bool is_written() const { return writer_ && writer_->is_written(); }
  std::string entry_key() const { return writer_ ? writer_->entry_key() : ""; }

 private:
  enum class Phase : std::uint8_t { closed, opening, open, rolled_back };
  bool is_open() const { return phase_ >= Phase::open; }
  void on_revision_went_back();
  void stop_watch();
  const std::string& rate_limited(Instant now, const Entry& entry);

  CandidateContext& context_;
  Phase phase_ = Phase::closed;
  Instant open_at_{};
  Link link_;  // valid while is_open()
  bool is_foreign_ = false;
  std::optional<EntryWriter> writer_;  // set while is_open(), unless is_foreign_
  std::string watched_key_;            // the registry key that is watched for deletion, if any
  std::int64_t read_revision_ = 0;     // the revision of this session's latest snapshot
  // The leases of lost sessions. We try to revoke them once, and again after we have reconnected.
  std::vector<LeaseId> lost_leases_;
  bool has_tried_revoking_ = false;
  // The encoded status that was last published.
  std::string limited_entry_;
  // The same status without rank and position. A follower may delay writes while this is equal.
  std::string limited_facts_;
  Instant limited_until_{};
  Instant revoke_predecessor_at_{};  // the earliest time for the next check for dead processes
  ColdStart cold_start_;
  bool had_roster_ended_ = false;  // the result of `cold_start_` at the last check
};

}  // namespace conclave::election
