#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "conclave/base/backoff.h"
#include "conclave/failover/candidate/candidate_context.h"
#include "conclave/failover/stored/history.h"
#include "conclave/session/turn/claim_machine.h"

namespace conclave::election {

// A candidate's copy of the election's past terms. The candidate adds its own terms and those that
// it observes, and writes the copy back if the store lacks any term. The write also repairs a wiped
// or restored store. Without CandidateConfig::is_remembered, this class only reads.
class CandidateHistory {
 public:
  explicit CandidateHistory(CandidateContext& context) : context_(context) {}

  void update(session::Moment moment);
  void write_if_due(Instant now);
  void on_txn(Instant now, std::uint64_t request, const Result<TxnResult>& response);
  // Stops waiting for any write in flight, so that a restored store can be repaired at once.
  void on_session_changed();

  // Records the candidate's own term. Also called after --resume or a cancelled hand-over.
  void begin_term(session::Moment moment, const std::string& key, Fence fence, Rank position,
                  bool is_forced);
  void on_promoted();
  // In failsafe mode, the leader is about to begin its next term without a demotion.
  void on_re_elected();
  void on_stopping(TermEnd end);  // only the first call in a term has an effect
  void on_demoted();
  // The service stays promoted while failover is paused, so it must be resumed or demoted later.
  void on_paused() { demotion_ = Demotion::owed; }
  // Gives up the duty to demote the service, without recording that it was demoted.
  void waive_demotion();

  // Records a position that a leader in failsafe mode has sent over UDP during a store outage.
  void on_leader_position(TermId term, std::int64_t position);

  // Schedules a write of the history once our stored status reports unreplicated writes. The write
  // raises History::serial, so that other candidates detect a restore and write our status back.
  void note_unreplicated_writes(bool has_some, bool is_entry_stored);
  bool owes_new_serial() const { return rewrite_ == Rewrite::due || rewrite_ == Rewrite::sent; }

  const History& view() const { return view_; }
  // The last stored Entry of every known candidate, running or not, keyed by candidate id.
  const std::map<std::string, Entry>& records() const { return records_; }
  bool has_read() const { return first_read_ms_.has_value(); }
  // Whether view() includes a snapshot that was read in the current session.
  bool is_current() const { return version_.has_value(); }
  // Whether the store has all of view(), as of the newest snapshot.
  bool is_stored() const { return is_current() && is_stored_ && !has_changed_; }
  // The latest term of this process. If this process has not led yet, returns the term of an
  // earlier process that left the service promoted. Returns 0 if neither term exists.
  TermId own_term() const { return own_term_; }
  // Whether the service may still be promoted, although this process has not ordered it to lead.
  bool owes_demotion() const { return demotion_ == Demotion::owed; }
  // Whether the service has been demoted since its last term. Also true if it has never led.
  bool is_demoted() const;
  bool has_demoted_own_term() const { return !is_inherited_ && demotion_ == Demotion::done; }
  bool has_unrecorded_demotion() const;

 private:
  // Whether the service still has to be demoted from own_term().
  enum class Demotion : std::uint8_t {
    not_owed,  // there is no term, this process leads, or another process handles the demotion
    owed,      // the service may still be promoted, and must be demoted or resumed
    done,
  };

  // The state of the write that note_unreplicated_writes() asks for.
  enum class Rewrite : std::uint8_t { not_needed, due, sent, done };

  void add_reported_position();
  bool is_term_of_clone(const Snapshot& snapshot) const;
  void inherit_term(std::int64_t now_ms);
  void add_repairs(Instant now, const Snapshot& snapshot, Txn& txn);
  void add_pruning(const Snapshot& snapshot, Txn& txn) const;

  CandidateContext& context_;
  History view_;
  std::map<std::string, Entry> records_;
  std::optional<std::int64_t> first_read_ms_;
  std::optional<Snapshot::Version> version_;  // the latest snapshot that `view_` includes
  bool has_changed_ = false;                  // `view_` has local changes since the last update()
  bool is_stored_ = true;
  // The store lacks terms that this process has seen, so it was restored or wiped.
  bool went_back_ = false;
  Rewrite rewrite_ = Rewrite::not_needed;

  TermId reported_term_ = 0;  // the term whose leader last sent its position over UDP
  Rank reported_position_;

  TermId own_term_ = 0;
  bool is_inherited_ = false;
  TermEnd term_end_ = TermEnd::none;
  Demotion demotion_ = Demotion::not_owed;
  std::int64_t demoted_ms_ = 0;

  std::uint64_t request_ = 0;
  std::int64_t written_over_ = -1;  // the revision that the last write tried to replace
  Instant retry_at_{};              // when to write again if the stored revision stays the same
  std::optional<Instant> differs_since_;
  Backoff backoff_ = machine::kRetryBackoff;
};

}  // namespace conclave::election
