#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "conclave/base/backoff.h"
#include "conclave/failover/candidate/candidate_context.h"
#include "conclave/failover/candidate/candidate_history.h"
#include "conclave/failover/candidate/candidate_place.h"
#include "conclave/failover/candidate/candidate_position.h"
#include "conclave/failover/candidate/candidate_role.h"
#include "conclave/failover/candidate/candidate_session.h"
#include "conclave/store/lasting_refusal.h"

namespace conclave::election {

// Handles a service that is still promoted while its candidate has no running term. That happens
// while an operator has paused failover, and after the candidate's previous process was killed.
//
// On --pause, the leader moves its key to a ten-year lease and stops watching the key, just as if
// the process had restarted. On --resume, the process either moves the key to its own session and
// promotes the service again, or demotes the service. Before the key is moved back, a watchdog
// process gets a deadline for demoting the service, so the candidate can safely die at any step.
//
// Two live processes with the same value and host name look like one candidate. So while such a
// twin process leads, we demote the local service only if the twin is not running on this host. The
// twin might be alive on another host, so we leave its key and its term alone, and record the
// demotion only once its key is gone.
class CandidatePause {
 public:
  CandidatePause(CandidateContext& context, CandidateSession& session, CandidateHistory& history,
                 const CandidatePosition& position, CandidateRole& role, CandidatePlace& place)
      : context_(context),
        session_(session),
        history_(history),
        position_(position),
        role_(role),
        place_(place) {}

  // `is_active` is false if the candidate is exiting or must close its session.
  void advance(session::Moment moment, bool is_active);
  void on_txn(Instant now, std::uint64_t request, const Result<TxnResult>& response);
  void on_grant(Instant now, const Result<Grant>& response);

  // Checks that the watchdog is armed whenever a promoted service's key may be on a normal lease.
  void check_invariants() const;

  // This candidate's queue key if it is the leader while failover is paused. Otherwise "".
  std::string kept_key() const;
  // The queue key that --resume is moving to the session's lease, until we watch it. Otherwise "".
  std::string arriving_key() const {
    return take_back_ && !take_back_->has_entered ? take_back_->key : "";
  }

 private:
  // This candidate's state while failover is paused. Derived from the store, it survives restarts.
  enum class Phase : std::uint8_t {
    bystander,   // there is nothing to do yet, or this candidate is not the leader
    confirming,  // the leader is moving its keys to a ten-year lease
    confirmed,   // the keys have been moved, so the leader no longer needs its session
    kept,        // the service stays promoted, without a deadline
    key_lost,    // the store has lost the leader's keys, which must be written again
    displaced,   // the store was wiped, and another client, such as etcdctl, now leads
    resuming,    // an operator has run --resume
  };
  enum class LongLease : std::uint8_t { unknown, requested, granted };
  // A transaction, possibly already applied, that moves the leader's key back to a session's lease.
  struct TakeBack {
    LeaseId lease = 0;
    std::int64_t history_revision =
        0;                     // the transaction fails unless the history has this revision
    bool has_entered = false;  // we have resumed watching the leader's queue key
    std::string key{};
  };

  // Returns true if failover is about to resume, so that the service's watchdog needs a deadline.
  bool advance_pause(session::Moment moment, bool is_active);
  // Carries out --resume. Returns true if the service's watchdog needs a deadline.
  bool resume(Instant now, const Snapshot& snapshot, const Pause& pause);
  Phase phase(const Snapshot& snapshot, const Pause& pause, bool is_active) const;
  void update_guard(session::Moment moment, bool needs_guard);
  void forget_failed_take_back(const Snapshot& snapshot);
  void move_to_long_lease(Instant now, const Snapshot& snapshot, const Pause& pause);
  void yield(Instant now, const Snapshot& snapshot, const Pause& pause);
  bool take_back(const Snapshot& snapshot);
  void after_pause(Instant now, const Snapshot& snapshot);
  void clean_up_if_absent(const Entry& holder);
  void revoke_long_lease(Instant now);
  void clean_up();
  // Returns a transaction that stores `pause` in the history key, unless that key has changed.
  Txn replacing(const Snapshot& snapshot, std::optional<Pause> pause) const;
  void add_leaders_keys(Txn& txn, const std::string& key, LeaseId lease) const;
  bool may_send(Instant now);
  void back_off(Instant now, const Error& error);

  CandidateContext& context_;
  CandidateSession& session_;
  CandidateHistory& history_;
  const CandidatePosition& position_;
  CandidateRole& role_;
  CandidatePlace& place_;

  bool was_paused_ = false;
  LeaseId long_lease_ = 0;  // the ten-year lease, to be revoked after --resume; 0 if there is none
  LongLease grant_ = LongLease::unknown;
  std::optional<TakeBack> take_back_;
  std::string other_entry_;  // the Entry key of another process of this candidate, seen leading
  // The last term for which we have checked whether its leader's process runs on this host.
  TermId examined_term_ = 0;
  TermId disowned_term_ = 0;  // a term led from another host under our candidate id
  std::optional<Instant> resuming_since_;

  std::uint64_t request_ = 0;  // the id of the transaction in flight, or 0
  Instant send_at_{};
  Backoff backoff_ = machine::kRetryBackoff;
  LastingRefusal lasting_refusal_;
};

}  // namespace conclave::election
