#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "conclave/base/backoff.h"
#include "conclave/election/failover/candidate/candidate_context.h"
#include "conclave/election/failover/candidate/following.h"
#include "conclave/election/failover/candidate/preparation.h"
#include "conclave/election/failover/rules/succession.h"
#include "conclave/election/failover/stored/notes.h"

namespace conclave::election {

// What a candidate's service is doing, and whether it is fit to lead. This class gives the service
// its orders and takes its reports. It sends nothing to the store.
class CandidateRole {
 public:
  enum class State : std::uint8_t {
    idle,  // it follows, or waits for a leader
    promoting,
    leading,
    withdrawing,  // it is being taken out of the registry, before its demotion begins
    demoting,
    demotion_failed,  // the service repeats the demotion
  };

  explicit CandidateRole(CandidateContext& context);

  void set_healthy(bool healthy);
  void set_rank(Rank rank);
  void set_notes(ServiceNotes notes) { notes_ = std::move(notes); }
  void on_report(Instant now, Report report);
  void advance(Instant now);

  // Only while idle, or while leading on promises.
  void promote(const std::string& key, Fence fence);
  // Orders the preparation for that hand-over, unless it has begun. Only while leading.
  void prepare(std::int64_t request, const std::string& successor);
  // Begins the demotion, or makes a demotion that has begun more urgent. Not while idle.
  void demote(Instant now, StopReason reason);
  // `is_withdrawn`: the store no longer announces the service as leader.
  void finish_withdrawal(Instant now, bool is_withdrawn);
  // Demotes a service that has no order to lead. Only while idle.
  void clean_up(Fence fence);
  // Leaves the service promoted, for a pause. Only while leading or guarded.
  void pause();
  // Gives a service that a pause has left promoted a deadline, or a later one. Only while idle.
  void guard(const std::string& key, Fence fence, Instant valid_until);
  // `own_key`: the latest key of this candidate in the queue.
  // Null: nobody leads whom the service could follow.
  const Place* leader_to_follow(const Snapshot& snapshot, const Memory& memory,
                                const std::string& own_key);
  // Without a leader, an attempt to follow is terminated. This does nothing unless it is idle.
  void follow(const Place* leader);
  // Cuts the service off from the leader of the term that has ended. Only while idle.
  void detach(Fence ended);
  void on_detached(Fence ended) { following_.on_detached(ended); }

  State state() const { return state_; }
  // Whether the service is idle, or has failed to demote for a whole TTL.
  bool has_stopped() const {
    return state_ == State::idle || (state_ == State::demotion_failed && !retries_until_);
  }
  StopReason stop_reason() const { return stop_reason_; }
  bool is_healthy() const { return health_ == Health::passing; }
  bool is_unhealthy() const { return health_ == Health::failing; }
  // Whether the service has yet to confirm pause().
  bool is_pausing() const { return guard_ == Guard::pausing; }
  // Whether guard() is in force, and whether the service has confirmed it.
  bool has_guard_order() const { return guard_ >= Guard::ordered; }
  bool is_guarded() const { return guard_ == Guard::confirmed; }
  // Whether the demotion is not that of a term.
  bool is_cleaning_up() const { return leftover_ == Leftover::demoting; }
  const ServiceNotes& notes() const { return notes_; }
  const Preparation& preparation() const { return preparation_; }
  const Following& following() const { return following_; }
  // Whether a promotion, a demotion or an attempt to follow may be changing the service's data now.
  bool runs_hook() const;
  // Whether the service serves as a follower.
  bool is_following() const { return state_ == State::idle && following_.serves(); }
  // Why the service cannot lead, whatever its data is; `none` if it can.
  Reason reason() const;
  // Whether it could lead once its own demotion has succeeded, if the candidate goes on.
  bool may_lead() const;
  // A service whose promotion has failed does not campaign before this time.
  Instant rests_until() const { return rests_until_; }
  // Returns `entry` with the process, the rank and reason().
  Entry entry(Entry entry = {}) const;
  Preemption& preemption() { return preemption_; }

 private:
  enum class Health : std::uint8_t { unchecked, passing, failing };
  // A service that was left promoted, although this process has no term.
  enum class Leftover : std::uint8_t {
    none,
    inherited,  // an earlier process has ordered the demotion, and the service is still at it
    demoting,
  };
  // The guardian's deadline for a service that a pause keeps promoted.
  enum class Guard : std::uint8_t {
    none,
    pausing,  // the guardian has yet to confirm that it has dropped the deadline
    ordered,  // it has yet to confirm that it has a deadline again
    confirmed,
  };

  void begin_clean_up();
  void end_guard();
  void order_stop();

  CandidateContext& context_;
  State state_ = State::idle;
  StopReason stop_reason_ = StopReason::quit;  // only becomes more urgent during a demotion
  Instant withdraw_by_{};                      // valid while withdrawing
  Health health_;
  Rank rank_;  // as the service has given it
  bool is_changing_;
  bool awaits_rank_;  // until the first set_rank()
  Leftover leftover_;
  // The penalties for a failed promotion. Only a successful one resets `rests_`.
  std::optional<Instant> ranks_last_until_;
  Instant rests_until_{};
  Backoff rests_{std::chrono::seconds(1), std::chrono::seconds(30)};
  std::optional<Instant> retries_until_;  // see has_stopped()
  Preemption preemption_;
  Following following_;
  Preparation preparation_;
  ServiceNotes notes_;
  Guard guard_ = Guard::none;
  Instant guarded_until_{};  // valid while has_guard_order()
};

}  // namespace conclave::election
