#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "conclave/base/backoff.h"
#include "conclave/election/standing/candidate_context.h"
#include "conclave/election/standing/candidate_role.h"
#include "conclave/election/standing/candidate_session.h"
#include "conclave/session/turn/claim_machine.h"

namespace conclave::election {

// A candidate's place in the queue: when it enters, whether it keeps the turn or gives it to
// another, and when it leaves. It also makes and answers requests for a hand-over. It looks at the
// role, but never gives the service an order.
class CandidatePlace {
 public:
  enum class State : std::uint8_t {
    out,
    waiting,
    // In the next five states its key is the head of the queue, as far as it knows.
    deciding,      // it reads whether to keep the turn
    resuming,      // as `deciding`, but after a cancelled hand-over, so no rank counts
    holding,       // from the order to lead until the demotion has succeeded or is given up
    passing,       // it has not led, and gives the turn to a better candidate or on request
    handing_over,  // it has been demoted, and gives the turn to whoever has asked
    leaving,
  };

  CandidatePlace(CandidateContext& context, CandidateSession& session, const CandidateRole& role)
      : context_(context), session_(session), role_(role) {}

  // Takes the step that is due. Returns true if the service is to be promoted now.
  bool advance(session::Moment moment, bool is_eligible);
  void answer_request(Instant now);
  // Asks the leader for the turn if `preemption` says so.
  void preempt(Instant now, Preemption& preemption);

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
  // Whether a request for a hand-over is pending that can be met.
  bool is_asked() const;
  const std::string& key() const { return key_; }
  Fence fence() const { return fence_; }
  const Mark& ready() const { return ready_; }
  Instant deadline() const { return has_led_ ? Instant::max() : context_.config.deadline; }
  std::optional<StopReason> last_term() const { return last_term_; }

 private:
  const Snapshot* snapshot_as_head() const;
  bool is_giving() const { return state_ == State::passing || state_ == State::handing_over; }
  bool may_send(Instant now) { return request_ == 0 && context_.is_due(now, send_at_); }
  void enter();
  bool decide(session::Moment moment);
  void give(Instant now);
  void leave();

  CandidateContext& context_;
  CandidateSession& session_;
  const CandidateRole& role_;

  State state_ = State::out;
  std::uint32_t keys_made_ = 0;          // makes each key differ from all earlier ones
  std::string key_;                      // the latest, also after it has left the queue
  Fence fence_;                          // of `key_`, once that has had the turn
  Mark ready_;                           // what the leader publishes; valid while holding
  bool has_led_ = false;                 // never reset
  std::optional<StopReason> last_term_;  // why the last term ended, unless it was resumed
  Instant enter_at_{};                   // it does not enter earlier
  Duration requeue_delay_{};             // 0 until a session has been lost
  Instant give_by_ = Instant::max();     // while is_giving(), it just leaves at this time
  std::int64_t cancelled_request_ = 0;   // the revision of a request that is not to be met

  // One transaction at a time gives the turn away, or makes or answers a request.
  std::uint64_t request_ = 0;   // the unanswered one; 0: none
  bool is_store_full_ = false;  // the last one was refused for that reason, so the next has no put
  Instant send_at_{};           // the next one is not sent earlier
  Backoff backoff_ = machine::kRetryBackoff;
};

}  // namespace conclave::election
