#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "conclave/base/backoff.h"
#include "conclave/election/failover/candidate/candidate_context.h"
#include "conclave/election/failover/candidate/candidate_memory.h"
#include "conclave/election/failover/candidate/candidate_position.h"
#include "conclave/election/failover/candidate/candidate_role.h"
#include "conclave/election/failover/candidate/candidate_session.h"
#include "conclave/election/failover/rules/verdict.h"
#include "conclave/session/turn/claim_machine.h"

namespace conclave::election {

// A candidate's place in the queue. It carries out the verdict (rules/verdict.h): it enters or
// leaves the queue, and keeps the turn or gives it to another. It also makes and answers requests
// for a hand-over. It looks at the role, but never gives the service an order.
class CandidatePlace {
 public:
  enum class State : std::uint8_t {
    out,
    waiting,
    // In the next six states its key is the head of the queue, as far as it knows.
    deciding,      // it reads whether to keep the turn
    resuming,      // as `deciding`, but after a cancelled hand-over or a pause, so no rank counts
    holding,       // from the order to lead until the demotion has succeeded or is given up
    passing,       // it has not led, and gives the turn to a better candidate or on request
    catching_up,   // it has been demoted, and waits until the successor has all its data
    handing_over,  // it has been demoted, and gives the turn to whoever has asked
    leaving,
  };

  CandidatePlace(CandidateContext& context, CandidateSession& session, CandidateMemory& memory,
                 const CandidatePosition& position, const CandidateRole& role)
      : context_(context), session_(session), memory_(memory), position_(position), role_(role) {}

  // Takes the step that is due. Returns true if the service is to be promoted now. Without
  // `may_campaign` it leaves the queue, whatever the verdict is.
  bool advance(session::Moment moment, const Verdict& verdict, bool may_campaign);
  void answer_request(Instant now);
  // The service will not hand over for the pending request. Only while is_asked().
  void refuse_request(const std::string& why);
  // Asks itself for a hand-over if it leads on a drained machine, or as a last resort.
  void yield_to_drain(Instant now);
  // Asks the leader for the turn if `preemption` says so.
  void preempt(Instant now, Preemption& preemption);

  // Forgets its key without deleting it, for a pause. Only while holding.
  void on_paused();
  // Resumes the term on a key that is on the session's lease again. Only while out.
  void take_back(const std::string& key, Fence fence);

  // No former leader can be at work any more; see CandidateConfig::requeue_delay.
  void end_requeue_delay() { requeue_at_ = {}; }
  // Whether the service is still promoted although its key is gone (failsafe/README.md). The
  // candidate then enters the queue at once, and no choice is made when it gets the turn.
  void set_carrying(bool carries);

  void on_session_opened(Instant now);
  void on_session_lost();
  void on_waiting();
  void on_turn(Instant now, const Result<Fence>& turn);
  void on_turn_lost() { state_ = State::out; }
  void on_left(const Result<void>& left);
  // Ignores the answers to requests of others.
  void on_txn(Instant now, std::uint64_t request, const Result<TxnResult>& answer);
  void on_read_refused(Instant now);
  void on_demotion_failed();
  // `had_failed`: an earlier attempt at this demotion had failed.
  void on_demoted(Instant now, bool had_failed);
  void on_quit(Instant now);

  State state() const { return state_; }
  bool has_turn() const { return state_ >= State::deciding && state_ <= State::handing_over; }
  // Whether its term goes on after a pause or a cancelled hand-over, without a new choice.
  bool resumes() const {
    return carries_ || state_ == State::resuming || (state_ == State::waiting && takes_back_);
  }
  // Whether its latest key is one that a pause has kept, and the promotion has not succeeded yet.
  bool takes_back() const {
    return takes_back_ && state_ != State::out && state_ != State::leaving;
  }
  void on_promoted() { takes_back_ = false; }
  Situation::Stage stage() const;
  Instant has_turn_since() const { return has_turn_since_; }
  Instant may_enter_at() const { return std::max(enter_at_, requeue_at_); }
  // Whether a request for a hand-over is pending that can be met.
  bool is_asked() const;
  // Whether it can meet that request without a term of its own.
  bool is_asked_to_pass() const;
  const std::string& key() const { return key_; }
  // Empty while it is out of the queue.
  std::string key_in_queue() const { return state_ == State::out ? "" : key_; }
  Fence fence() const { return fence_; }
  const Signal& ready() const { return ready_; }
  Instant deadline() const { return has_led_ ? Instant::max() : context_.config.deadline; }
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
  bool is_lag_guarded() const;
  void catch_up(Instant now);
  void give(Instant now);
  void leave();

  CandidateContext& context_;
  CandidateSession& session_;
  CandidateMemory& memory_;
  const CandidatePosition& position_;
  const CandidateRole& role_;

  State state_ = State::out;
  std::uint32_t keys_made_ = 0;          // makes each key differ from all earlier ones
  std::string key_;                      // the latest, also after it has left the queue
  Fence fence_;                          // of `key_`, once that has had the turn
  Signal ready_;                         // what the leader publishes; valid while holding
  bool has_led_ = false;                 // never reset
  std::optional<StopReason> last_term_;  // why the last term ended, unless it was resumed
  Instant enter_at_{};                   // it does not enter earlier
  Instant requeue_at_{};                 // the same, after a lost session
  Duration requeue_delay_{};             // 0 until a session has been lost
  Instant give_by_ = Instant::max();     // while is_giving(), it just leaves at this time
  std::int64_t cancelled_request_ = 0;   // the revision of a request that is not to be met
  std::string_view cancelled_as_;        // the outcome of that request
  std::string refusal_;  // the service's reason for it; empty: the service has not refused it
  std::int64_t caught_up_request_ = 0;  // the revision of a request whose successor has all data
  Instant has_turn_since_{};
  bool takes_back_ = false;
  bool carries_ = false;
  bool was_last_resort_ = false;      // when it was elected
  bool is_recording_ = false;         // it has chosen itself, and waits until its term is stored
  bool ends_unless_resumed_ = false;  // it does not stay, and its hand-over may be cancelled

  // One transaction at a time gives the turn away, or makes or answers a request.
  std::uint64_t request_ = 0;   // the unanswered one; 0: none
  bool is_store_full_ = false;  // the last one was refused for that reason, so the next has no put
  Instant send_at_{};           // the next one is not sent earlier
  Backoff backoff_ = machine::kRetryBackoff;
};

}  // namespace conclave::election
