#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "conclave/base/backoff.h"
#include "conclave/election/failover/candidate/candidate_context.h"
#include "conclave/election/failover/stored/memory.h"
#include "conclave/session/turn/claim_machine.h"

namespace conclave::election {

// What a candidate knows of the election's past. It adds the candidate's own terms and whatever it
// sees of others, and writes whenever the store says less. A store that was wiped or restored is
// only a special case of that.
//
// For a candidate without CandidateConfig::remembers it only reads.
class CandidateMemory {
 public:
  explicit CandidateMemory(CandidateContext& context) : context_(context) {}

  // Takes the newest snapshot into account.
  void update(session::Moment moment);
  void write_if_due(Instant now);
  // Ignores the answers to requests of others.
  void on_txn(Instant now, std::uint64_t request, const Result<TxnResult>& answer);
  // The next session may be with another store, whose repair must not wait for a lost write.
  void on_session_changed();

  // The candidate's own term. It begins again after a pause or a cancelled hand-over.
  void begin_term(session::Moment moment, const std::string& key, Fence fence, Rank position,
                  bool is_forced);
  void on_promoted();
  // The own term is about to be continued by the next one, without a demotion.
  void on_re_elected();
  // The first reason counts.
  void on_stopping(std::string reason);
  void on_demoted();
  // A pause keeps the service promoted, although its term has no holder in this process.
  void on_paused() { demotion_ = Demotion::owed; }
  // This process will not demote the service, and the history does not say that it has.
  void waive_demotion();

  // The leader of that term has told its position, because it cannot store it.
  void on_leader_position(TermId term, std::int64_t position);

  const Memory& view() const { return view_; }
  // What the cluster remembers of each candidate, by its id.
  const std::map<std::string, Entry>& records() const { return records_; }
  bool has_read() const { return first_read_ms_.has_value(); }
  // Whether view() includes a snapshot of the present session.
  bool is_current() const { return version_.has_value(); }
  // Whether the store has all of view(), as of the newest snapshot.
  bool is_stored() const { return is_current() && is_stored_ && !has_changed_; }
  // The latest term that this process answers for: its own, or one that it has inherited. 0: none.
  TermId own_term() const { return own_term_; }
  // Whether the service may be promoted although it has no order to lead.
  bool owes_demotion() const { return demotion_ == Demotion::owed; }
  // Whether every term of this candidate, also of an earlier process, has ended in a demotion.
  bool is_demoted() const;
  // Whether this very process has led own_term(), and has demoted the service.
  bool has_demoted_own_term() const { return !is_inherited_ && demotion_ == Demotion::done; }
  // Whether this process has finished a demotion that the store does not know of.
  bool has_unrecorded_demotion() const;

 private:
  // Of own_term().
  enum class Demotion : std::uint8_t {
    not_owed,  // there is no term, or this process leads, or another process sees to the demotion
    owed,      // the service may be promoted, and only a clean-up or the end of a pause settles it
    done,
  };

  void add_told_position();
  bool is_term_of_clone(const Snapshot& snapshot) const;
  void inherit_term(std::int64_t now_ms);
  void add_repairs(Instant now, const Snapshot& snapshot, Txn& txn);
  void add_pruning(const Snapshot& snapshot, Txn& txn) const;

  CandidateContext& context_;
  Memory view_;
  std::map<std::string, Entry> records_;
  std::optional<std::int64_t> first_read_ms_;  // on the wall clock; never reset
  std::optional<Snapshot::Version> version_;   // of the snapshot in `view_`
  bool has_changed_ = false;                   // the own term has changed since update()
  bool is_stored_ = true;
  bool went_back_ = false;  // the store has less than this process knows, as after a restore

  TermId told_term_ = 0;  // of on_leader_position()
  Rank told_position_;

  TermId own_term_ = 0;
  bool is_inherited_ = false;
  std::string reason_;
  Demotion demotion_ = Demotion::not_owed;
  std::int64_t demoted_ms_ = 0;  // when it became `done`, on the wall clock

  std::uint64_t request_ = 0;       // the unanswered write; 0: none
  std::int64_t written_over_ = -1;  // the revision that the last write has compared
  Instant retry_at_{};              // it writes over the same revision no earlier
  std::optional<Instant> differs_since_;
  Backoff backoff_ = machine::kRetryBackoff;
};

}  // namespace conclave::election
