#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "conclave/base/backoff.h"
#include "conclave/election/failover/candidate/candidate_context.h"
#include "conclave/election/failover/candidate/candidate_memory.h"
#include "conclave/election/failover/candidate/candidate_place.h"
#include "conclave/election/failover/candidate/candidate_position.h"
#include "conclave/election/failover/candidate/candidate_role.h"
#include "conclave/election/failover/candidate/candidate_session.h"

namespace conclave::election {

// Looks after a service that is promoted while its candidate holds no turn. That happens in a
// pause, and after the candidate's process was killed.
//
// At a pause the leader moves its key to a long lease, and then gives up its turn. From then on
// it is in the same state as a new process of that candidate. At the end of the pause, whichever
// process runs moves the key to its session, and has the service promoted again. In every other
// case the service is demoted. The guardian has its deadline back before the key is moved, so the
// process may die at any step.
//
// Two live processes may have the same value and host name, and then look like one candidate. While
// another process's key of this candidate leads, the service is therefore demoted only if that
// process does not run on this machine. It may be alive on another one, so its key and its term are
// left alone, and the history learns of the demotion once the key is gone.
class CandidatePause {
 public:
  CandidatePause(CandidateContext& context, CandidateSession& session, CandidateMemory& memory,
                 const CandidatePosition& position, CandidateRole& role, CandidatePlace& place)
      : context_(context),
        session_(session),
        memory_(memory),
        position_(position),
        role_(role),
        place_(place) {}

  // `goes_on`: the candidate neither ends nor has to close its session.
  void advance(session::Moment moment, bool goes_on);
  // Both ignore the answers to requests of others.
  void on_txn(Instant now, std::uint64_t request, const Result<TxnResult>& answer);
  void on_grant(Instant now, const Result<Grant>& answer);

  // The key that a pause keeps for this candidate; empty: none.
  std::string kept_key() const;

 private:
  // This candidate's part in a pause. It follows from the store, so a new process finds it again.
  enum class Phase : std::uint8_t {
    bystander,   // it has nothing to do: another candidate is kept, or a hook has yet to end
    confirming,  // it leads, and moves its keys to the long lease
    confirmed,   // its keys are on the long lease, so its term can end without a demotion
    kept,        // its service is promoted, and has no deadline
    key_lost,    // the store has lost the leader's keys, and nobody has taken its place
    displaced,   // a client that knows no pauses has been elected in a wiped store
    resuming,    // an operator has ended the pause
  };
  enum class LongLease : std::uint8_t { unknown, requested, granted };
  // A transaction that moves the key back to a session, and may have been carried out.
  struct TakeBack {
    LeaseId lease = 0;
    std::int64_t memory_revision = 0;  // that the transaction has compared
    bool has_entered = false;          // the place in the queue has been told
  };

  // These two return whether the key is about to be moved back, so the guardian needs a deadline.
  bool follow_pause(session::Moment moment, bool goes_on);
  bool resume(Instant now, const Snapshot& snapshot, const Pause& pause);
  Phase phase(const Snapshot& snapshot, const Pause& pause, bool goes_on) const;
  void attend_guard(session::Moment moment, bool needs_guard);
  void forget_failed_take_back(const Snapshot& snapshot);
  void keep(Instant now, const Snapshot& snapshot, const Pause& pause);
  void yield(Instant now, const Snapshot& snapshot, const Pause& pause);
  bool take_back(const Snapshot& snapshot);
  void after_pause(Instant now, const Snapshot& snapshot);
  void clean_up_if_absent(const Entry& holder);
  void revoke_long_lease(Instant now);
  void clean_up();
  // Returns a transaction that replaces the pause, if nothing has changed since the snapshot.
  Txn replacing(const Snapshot& snapshot, std::optional<Pause> pause) const;
  void add_leaders_keys(Txn& txn, const std::string& key, LeaseId lease) const;
  bool may_send(Instant now);

  CandidateContext& context_;
  CandidateSession& session_;
  CandidateMemory& memory_;
  const CandidatePosition& position_;
  CandidateRole& role_;
  CandidatePlace& place_;

  bool was_paused_ = false;
  LeaseId long_lease_ = 0;  // to be revoked after the pause; 0: none
  LongLease grant_ = LongLease::unknown;
  std::optional<TakeBack> take_back_;
  std::string other_entry_;   // of the other process of this candidate that was last seen leading
  TermId examined_term_ = 0;  // the last one whose process it has looked for
  TermId disowned_term_ = 0;  // its service was demoted while another process's key led
  std::optional<Instant> resuming_since_;

  std::uint64_t request_ = 0;  // the unanswered one; 0: none
  Instant send_at_{};
  Backoff backoff_ = machine::kRetryBackoff;
};

}  // namespace conclave::election
