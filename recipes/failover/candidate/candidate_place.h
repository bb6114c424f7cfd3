#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>

#include "conclave/base/backoff.h"
#include "conclave/failover/candidate/candidate_context.h"
#include "conclave/failover/candidate/candidate_history.h"
#include "conclave/failover/candidate/candidate_position.h"
#include "conclave/failover/candidate/candidate_role.h"
#include "conclave/failover/candidate/candidate_session.h"
#include "conclave/failover/rules/verdict.h"
#include "conclave/session/turn/claim_machine.h"
#include "conclave/store/lasting_refusal.h"

namespace conclave::election {

// Manages a candidate's key in the queue. It carries out the verdict (rules/verdict.h) by joining
// or leaving the queue, leading, or giving way to another candidate. It also makes and answers
// requests for a hand-over. It never gives orders to the service.
//
// The candidate gives way only while its service does not lead, and never leads with a key that it
// has offered to delete. It does not campaign while its demotion keeps failing.
class CandidatePlace {
 public:
  enum class State : std::uint8_t {
    out,
    waiting,
    // In the next six states, the candidate's key is first in the queue, as far as it knows.
    deciding,      // the candidate is reading the election, to decide whether to lead
    resuming,      // like `deciding`, but after --resume or a cancelled hand-over
    holding,       // the candidate leads, or is still trying to demote its service
    passing,       // the candidate has not led, and gives way to another candidate
    catching_up,   // the demoted leader waits until the successor has all its data
    handing_over,  // the demoted leader is making the successor first in the queue
    leaving,
  };

  CandidatePlace(CandidateContext& context, CandidateSession& session, CandidateHistory& history,
                 const CandidatePosition& position, const CandidateRole& role)
      : context_(context), session_(session), history_(history), position_(position), role_(role) {}

  // Takes the next step, and returns true if the service should be promoted now. Without
  // `may_campaign`, the candidate leaves the queue whatever the verdict is.
  bool advance(session::Moment moment, const Verdict& verdict, bool may_campaign);
  void answer_request(Instant now);
  // Tells the requester that the service has refused to hand over. Call this only while a request
  // for a hand-over is pending, and is_asked() is true.
  void refuse_request(const std::string& why);
  // Starts a hand-over if a rollout drains this leader's host, or if we lead only as a last resort.
  void step_down_if_due(Instant now);
  void preempt(Instant now, Preemption& preemption);

  // Failover is paused, so stop watching our queue key, but do not delete it. We must be leading.
  void on_paused();
  // On --resume, starts to watch our queue key again, once the key is back on the session's lease.
  // Call this only in State::out.
  void take_back(const std::string& key, Fence fence);

  // Ends the wait to rejoin the queue after a lost session. Call this only once no former leader
  // can still be active.
  void end_requeue_delay() { requeue_at_ = {}; }
  // Pass true while failsafe mode keeps the service promoted although our queue key has expired.
  // The candidate then rejoins the queue at once, and starts a new term when its new key is first.
  void set_leads_without_key(bool is_keyless);

  void on_session_opened(Instant now);
  void on_session_lost();
  void on_waiting();
  void on_turn(Instant now, const Result<Fence>& turn);
  void on_turn_lost() { state_ = State::out; }
  // An operator has forced our term to end. The next candidate waits until we delete our key.
  void on_turn_broken();
  void on_left(const Result<void>& left);
  void on_txn(Instant now, std::uint64_t request, const Result<TxnResult>& response);
  void on_read_refused(Instant now);
  void on_demotion_failed();
  // `had_failed` is true if an earlier attempt at this demotion failed.
  void on_demoted(Instant now, bool had_failed);
  void on_quit(Instant now);

  void check_invariants() const;

  State state() const { return state_; }
  bool is_broken() const { return is_broken_; }
  bool has_turn() const { return state_ >= State::deciding && state_ <= State::handing_over; }
  // Whether the term continues without a new election, as after --resume or a cancelled hand-over.
  bool resumes() const {
    return leads_without_key_ || state_ == State::resuming ||
           (state_ == State::waiting && takes_back_);
  }
  // Whether the candidate is resuming a paused term, and the promotion has not succeeded yet.
  bool takes_back() const {
    return takes_back_ && state_ != State::out && state_ != State::leaving;
  }
  // Whether this leader wants to hand over, because its service still reports `last-resort`.
  bool seeks_relief() const { return was_last_resort_ && role_.notes().is_last_resort; }
  void on_promoted() { takes_back_ = false; }
  Situation::Stage stage() const;
  Instant has_turn_since() const { return has_turn_since_; }
  Instant may_enter_at() const { return std::max(enter_at_, requeue_at_); }
  // Whether a pending request asks this candidate to hand over, and that hand-over is possible.
  bool is_asked() const;
  // Whether a hand-over is requested, and can happen at once because the service is not promoted.
  bool is_asked_to_pass() const;
  const std::string& key() const { return key_; }
  std::string key_in_queue() const { return state_ == State::out ? "" : key_; }
  Fence fence() const { return fence_; }
  const Signal& ready() const { return ready_; }
  Instant deadline() const {
    return context_.has_led ? Instant::max() : context_.config.first_campaign.deadline;
  }
  std::optional<StopReason> last_term() const { return last_term_; }

 private:
  const Snapshot* snapshot_as_head() const;
  bool is_giving() const { return state_ == State::passing || state_ == State::handing_over; }
  bool may_send(Instant now) { return request_ == 0 && context_.is_due_else_wake(now, send_at_); }
  void enter();
  bool use_turn(session::Moment moment, const Verdict& verdict);
  bool begin_term(session::Moment moment, const Signal& given);
  bool keeps_place_for_now(const Verdict& verdict) const;
  bool is_forced_out() const;
  void give_up_undemoted(Instant now);
  bool needs_catch_up() const;
  void catch_up(Instant now);
  void give(Instant now);
  void leave();

  CandidateContext& context_;
  CandidateSession& session_;
  CandidateHistory& history_;
  const CandidatePosition& position_;
  const CandidateRole& role_;

  State state_ = State::out;
  std::uint32_t keys_made_ = 0;
  std::string key_;  // the latest queue key, even after it was deleted
  Fence fence_;      // the fence of `key_`, once that key has been first in the queue
  Signal ready_;     // the value of the key that announces our promotion
  std::optional<StopReason> last_term_;  // why our last term ended; cleared if that term resumes
  Instant enter_at_{};                   // the earliest time to rejoin the queue after an error
  Instant requeue_at_{};      // the earliest time to rejoin the queue after a lost session
  Duration requeue_delay_{};  // the wait before rejoining the queue; 0 until a session is lost
  Instant give_by_ = Instant::max();  // when an unfinished hand-over is given up
  struct {
    std::int64_t revision = 0;
    RequestOutcome outcome = RequestOutcome::pending;
    std::string refusal{};              // the service's reason, if the service has refused
  } cancelled_;                         // a hand-over request that this leader has turned down
  std::int64_t caught_up_request_ = 0;  // the revision of the request whose successor has caught up
  Instant has_turn_since_{};
  bool has_offered_key_ = false;  // a transaction that gives way may delete `key_` at any time
  bool is_broken_ = false;        // an operator has forced the turn of `key_` to end
  bool takes_back_ = false;
  bool leads_without_key_ = false;
  bool was_last_resort_ = false;  // the service reported `last-resort` when elected
  bool is_recording_ = false;     // the candidate has won, and waits until its term is stored
  // This single-term candidate has been demoted, and exits unless the hand-over is cancelled.
  bool ends_unless_resumed_ = false;

  std::uint64_t request_ = 0;
  // The last transaction failed because the store is full, so the next transaction only deletes.
  bool is_store_full_ = false;
  Instant send_at_{};
  Backoff backoff_ = machine::kRetryBackoff;
  LastingRefusal lasting_refusal_;
};

}  // namespace conclave::election
