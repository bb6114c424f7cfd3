#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "conclave/base/backoff.h"
#include "conclave/failover/candidate/candidate_context.h"
#include "conclave/failover/candidate/following.h"
#include "conclave/failover/rules/succession.h"

namespace conclave::election {

// Tracks whether a leader's service has prepared for a requested hand-over. A request is identified
// by its key's revision. The service prepares for one request at a time, so a response always
// belongs to `request_`, even if a newer request has been stored meanwhile.
class Preparation {
 public:
  // Returns whether Order::Kind::prepare should be sent to the service now.
  bool begin(std::int64_t request) {
    if (state_ == State::running || (state_ != State::none && request == request_)) return false;
    state_ = State::running;
    request_ = request;
    return true;
  }
  void on_answer(bool succeeded) {
    if (state_ == State::running) state_ = succeeded ? State::succeeded : State::failed;
  }
  // Call this when a term begins, because an order from an earlier term is never answered.
  void forget() { state_ = State::none; }

  bool has_succeeded(std::int64_t request) const {
    return state_ == State::succeeded && request == request_;
  }
  bool has_failed(std::int64_t request) const {
    return state_ == State::failed && request == request_;
  }

 private:
  enum class State : std::uint8_t { none, running, succeeded, failed };
  State state_ = State::none;
  std::int64_t request_ = 0;
};

// Tracks what a candidate's service is doing, and whether it can lead. This class sends the service
// its orders and receives its reports (role.h). It sends nothing to the store.
//
// A demotion ends only when the service reports success, and no promotion begins until then. The
// watchdog gets a deadline from guard() only while the service is idle.
class CandidateRole {
 public:
  enum class State : std::uint8_t {
    idle,  // the service follows, or waits for a leader
    promoting,
    leading,
    withdrawing,  // the leader is being removed from the registry, before its demotion begins
    demoting,
    demotion_failed,  // the service is retrying the demotion
  };

  explicit CandidateRole(CandidateContext& context);

  void set_healthy(bool healthy);
  void set_rank(Rank rank);
  void set_notes(ServiceNotes notes) { notes_ = std::move(notes); }
  void note_drain(const Drain& drain) { last_drain_ = drain.revision; }
  void on_report(Instant now, Report report);
  void advance(Instant now);

  // Call this only while idle, or for a leader in failsafe mode that is elected again.
  void promote(const std::string& key, Fence fence);
  // Orders the leader to prepare for the hand-over `request`, unless it has already begun to.
  void prepare(std::int64_t request, const std::string& successor);
  // Begins the demotion, or makes a running demotion more urgent. Do not call this while idle.
  void demote(Instant now, StopReason reason);
  // `is_withdrawn` says that the registry no longer lists the service as the leader.
  void finish_withdrawal(Instant now, bool is_withdrawn);
  // Demotes a service that is still promoted after a pause or a crash. Call this only while idle.
  void clean_up(Fence fence);
  // Ends the term but leaves the service promoted. Call this only while leading, or after guard().
  void pause();
  // Makes the watchdog demote the service by `valid_until`, or if this process dies. An existing
  // deadline is only ever extended. Call this only while idle.
  void guard(const std::string& key, Fence fence, Instant valid_until);
  // Null if there is no leader to follow. `own_key` is this candidate's latest key in the queue.
  const Place* leader_to_follow(const Snapshot& snapshot, const History& history,
                                const std::string& own_key);
  // A null `leader` stops any attempt to follow. This does nothing unless the service is idle.
  void follow(const Place* leader);
  // Makes the service stop replicating the leader of the `ended` term. Call this only while idle.
  void detach(Fence ended);
  void on_detached(Fence ended) { following_.on_detached(ended); }

  void check_invariants() const;

  State state() const { return state_; }
  // Whether the service is idle, or has failed to demote for a whole TTL.
  bool has_stopped() const {
    return state_ == State::idle || (state_ == State::demotion_failed && !retries_until_);
  }
  StopReason stop_reason() const { return stop_reason_; }
  bool is_healthy() const { return health_ == Health::passing; }
  bool is_unhealthy() const { return health_ == Health::failing; }
  // Whether the service leads, or is only being promoted again without a demotion in between.
  bool is_promoted() const {
    return state_ == State::leading || (state_ == State::promoting && was_promoted_);
  }
  bool is_pausing() const { return guard_ == Guard::pausing; }
  bool has_guard_order() const { return guard_ >= Guard::ordered; }
  bool is_guarded() const { return guard_ == Guard::confirmed; }
  // Whether the running demotion was started by clean_up(), or by the service itself during
  // pause().
  bool is_cleaning_up() const { return leftover_ == Leftover::demoting; }
  const ServiceNotes& notes() const { return notes_; }
  const Preparation& preparation() const { return preparation_; }
  const Following& following() const { return following_; }
  // Whether a hook that may change the service's data (promote, demote, follow, detach) is running.
  bool runs_hook() const;
  bool is_following() const { return state_ == State::idle && following_.serves(); }
  // Why the service cannot lead, regardless of its data. Reason::none if it can lead.
  Reason reason() const;
  // Whether the service is healthy, its priority is known, and no leftover demotion is running.
  bool may_lead() const;
  // A service whose promotion has failed does not campaign before this time.
  Instant may_campaign_at() const { return may_campaign_at_; }
  // Returns `entry` with this process, its rank and any reason not to lead filled in.
  Entry entry(Entry entry = {}) const;
  Preemption& preemption() { return preemption_; }

 private:
  enum class Health : std::uint8_t { unchecked, passing, failing };
  // The progress of demoting a service that a crashed process or --pause has left promoted.
  enum class Leftover : std::uint8_t {
    none,
    inherited,  // an earlier process has ordered the demotion, which is still running
    demoting,
  };
  // The state of the orders `pause` and `guard` to the guardian, the service's watchdog process.
  enum class Guard : std::uint8_t {
    none,
    pausing,  // the guardian has yet to confirm that it has dropped the deadline
    ordered,  // the guardian has yet to confirm the new deadline
    confirmed,
  };

  void begin_clean_up();
  void end_guard();
  void order_stop();

  CandidateContext& context_;
  State state_ = State::idle;
  bool was_promoted_ = false;  // the service was still promoted when its latest promotion began
  StopReason stop_reason_ = StopReason::quit;  // only becomes more urgent during a demotion
  Instant withdraw_by_{};                      // the demotion begins at this time at the latest
  Health health_;
  Rank rank_;
  bool is_changing_;
  bool awaits_rank_;  // true until the first set_rank(), if the rank can change
  Leftover leftover_;
  // After a failed promotion, the candidate publishes the lowest rank until this time.
  std::optional<Instant> ranks_last_until_;
  Instant may_campaign_at_{};
  // The wait before campaigning after a failed promotion. Only a successful promotion resets it.
  Backoff promotion_backoff_{std::chrono::seconds(1), std::chrono::seconds(30)};
  std::optional<Instant> retries_until_;  // after a failed demotion, we keep our key until then
  Preemption preemption_;
  Following following_;
  Preparation preparation_;
  ServiceNotes notes_;
  std::int64_t last_drain_ = 0;
  Guard guard_ = Guard::none;
  Instant guarded_until_{};
};

}  // namespace conclave::election
