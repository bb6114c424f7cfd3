#include "conclave/election/failover/candidate/candidate_place.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "conclave/base/check.h"
#include "conclave/base/text/numbers.h"
#include "conclave/election/failover/planted_bugs.h"
#include "conclave/election/failover/rules/data_loss.h"
#include "conclave/election/failover/rules/drain.h"
#include "conclave/election/failover/rules/succession.h"
#include "conclave/session/turn/turn_key.h"

namespace conclave::election {
namespace {

// How long a candidate that stops for its own reasons tries to give the turn to a successor.
constexpr Duration kGivingTimeout = std::chrono::seconds(1);

session::TurnConfig turn_of(const CandidateConfig& config) {
  return {.name = config.name, .kind = "elect", .value = config.value};
}

}  // namespace

const Snapshot* CandidatePlace::snapshot_as_head() const {
  const Snapshot* snapshot = context_.reader.snapshot();
  return snapshot != nullptr && snapshot->is_head(key_) ? snapshot : nullptr;
}

bool CandidatePlace::is_asked() const {
  const Snapshot* snapshot = snapshot_as_head();
  const Signal* request = snapshot != nullptr ? snapshot->pending_request() : nullptr;
  return request != nullptr && snapshot->request_revision != cancelled_request_ &&
         !memory_.view().pause && request->to != key_ && snapshot->find(request->to) != nullptr &&
         obstacle_before(*snapshot, request->to) == nullptr;
}

// A service that a pause has left promoted has to be demoted in a term before it hands over.
bool CandidatePlace::is_asked_to_pass() const {
  return is_asked() && !takes_back_ && !carries_ &&
         !(state_ == State::resuming && is_lag_guarded());
}

Situation::Stage CandidatePlace::stage() const {
  if (resumes()) return Situation::Stage::resuming;
  if (state_ != State::deciding) return Situation::Stage::campaigning;
  return is_recording_ ? Situation::Stage::chosen : Situation::Stage::choosing;
}

bool CandidatePlace::advance(session::Moment moment, const Verdict& verdict, bool may_campaign) {
  bool is_eligible = may_campaign && verdict.kind != Verdict::Kind::stay_out;
  const bool demotion_fails = role_.state() == CandidateRole::State::demotion_failed;
  if (ends_unless_resumed_ && state_ != State::catching_up && state_ != State::resuming) {
    context_.end(std::nullopt);
    is_eligible = false;
  }
  if (is_recording_ && state_ != State::deciding) {
    is_recording_ = false;
    memory_.on_stopping("withdrawn");
    memory_.on_demoted();
  }
  // While a service that was left promoted is being demoted, its key keeps the others back.
  const bool must_leave = !is_eligible && role_.has_stopped() && !keeps_place_for_now(verdict);
  switch (state_) {
    case State::out:
      if (is_eligible && (role_.has_stopped() || carries_) && session_.may_enqueue() &&
          context_.is_due_else_wake(moment.now, std::max(may_enter_at(), role_.rests_until()))) {
        enter();
      }
      break;
    case State::waiting:
      if (must_leave) leave();
      break;
    case State::deciding:
    case State::resuming:
      if (is_eligible) return use_turn(moment, verdict);
      if (must_leave) leave();
      break;
    case State::catching_up:
      catch_up(moment.now);
      break;
    case State::holding:
      if (demotion_fails && role_.has_stopped()) give_up_undemoted(moment.now);
      break;
    case State::passing:
    case State::handing_over:
      give(moment.now);
      break;
    case State::leaving:
      break;
  }
  return false;
}

bool CandidatePlace::is_forced_out() const {
  return is_asked() && snapshot_as_head()->pending_request()->force;
}

// After an ordinary hand-over that has failed it keeps the turn, since its service may still be the
// master.
void CandidatePlace::give_up_undemoted(Instant now) {
  if (is_forced_out()) {
    state_ = State::handing_over;
    give_by_ = now + kGivingTimeout;
    give(now);
  } else if (role_.stop_reason() != StopReason::hand_over) {
    leave();
  }
}

void CandidatePlace::set_carrying(bool carries) {
  // The service is being demoted now, so it must not get the turn that this key waits for.
  const bool has_ended = std::exchange(carries_, carries) && !carries;
  if (has_ended && (state_ == State::waiting || state_ == State::deciding)) leave();
}

void CandidatePlace::on_session_opened(Instant now) {
  if (carries_) return;
  // Half of the time until the deadline is left for the campaign.
  requeue_at_ = now + std::min(requeue_delay_, (deadline() - now) / 2);
}

void CandidatePlace::on_session_lost() {
  state_ = State::out;
  request_ = 0;
  if (!CONCLAVE_PLANTED(requeues_at_once)) requeue_delay_ = context_.config.requeue_delay;
}

void CandidatePlace::enter() {
  CONCLAVE_CHECK(state_ == State::out, "a candidate has one key in the queue at a time");
  const CandidateConfig& config = context_.config;
  session::TurnConfig turn = turn_of(config);
  turn.lease = session_.link().lease;
  turn.nonce = (std::uint64_t{session_.link().id} << 32) | ++keys_made_;
  turn.only_if_free = config.only_if_free && !has_led_;
  turn.deadline = deadline();
  // A late grant can bring back the lease of an ended session, and a late request then the key.
  // Without its entry that would pass for a foreign candidate's, whom others follow at once.
  turn.enters_with = session_.entry_key();
  const std::string former_key =
      std::exchange(key_, session::contender_key(turn.name, turn.lease, turn.kind, turn.nonce));
  // The last key may have gone by a restore; a write finds that out.
  if (context_.keys.entry_of(former_key) == session_.entry_key()) session_.invalidate();
  state_ = State::waiting;
  takes_back_ = false;
  context_.actions.emplace_back(Enter{std::move(turn)});
}

void CandidatePlace::on_paused() {
  CONCLAVE_CHECK(state_ == State::holding, "a pause keeps only the key of a term");
  state_ = State::out;
  last_term_ = StopReason::quit;
}

void CandidatePlace::take_back(const std::string& key, Fence fence) {
  CONCLAVE_CHECK(state_ == State::out, "a candidate has one key in the queue at a time");
  session::TurnConfig turn = turn_of(context_.config);
  // These two only spell the key. A turn that needs its own key to exist adopts it and creates
  // none.
  turn.lease = static_cast<LeaseId>(
      leading_integer<std::uint64_t>(key.substr(context_.keys.queue.size()), 16));
  turn.nonce = leading_integer<std::uint64_t>(key.substr(key.rfind('-') + 1), 16);
  turn.enters_with = key;
  key_ = key;
  fence_ = fence;
  if (ready_.key != key) ready_ = {.key = key};
  state_ = State::waiting;
  takes_back_ = true;
  // The registry's key is on the session's lease now, so the writer answers for it again.
  session_.invalidate();
  context_.actions.emplace_back(Enter{std::move(turn)});
}

void CandidatePlace::on_waiting() {
  context_.was_queued = true;
  context_.last_warning.clear();
}

void CandidatePlace::on_turn(Instant now, const Result<Fence>& turn) {
  if (state_ != State::waiting) return;
  if (turn) {
    on_waiting();
    fence_ = *turn;
    state_ = takes_back_ ? State::resuming : State::deciding;
    has_turn_since_ = now;
    if (!session_.is_foreign()) context_.reader.refresh(now);
    return;
  }
  state_ = State::out;
  const Error& error = turn.error();
  const bool stays = context_.config.stays;
  // mismatch: the entry is gone. not_held: the turn has gone to somebody behind it.
  if (error.code == Errc::mismatch) session_.invalidate();
  if (error.code == Errc::session_lost || error.code == Errc::mismatch) {
    enter_at_ = now + kPauseAfterLoss;
  } else if (error.code != Errc::not_held || (session_.is_foreign() && !stays)) {
    enter_at_ = now + kPauseAfterRefusal;
    stays || machine::is_store_full(error) ? context_.on_refused(error) : context_.end(error);
  }
}

bool CandidatePlace::use_turn(session::Moment moment, const Verdict& verdict) {
  // A candidate without an entry leads in its turn, as etcdctl does.
  if (session_.is_foreign()) return begin_term(moment, {});
  if (context_.reader.snapshot() == nullptr) return false;
  const Snapshot* snapshot = snapshot_as_head();
  // If later terms have been written back to the store, the choice has to be made again.
  if (snapshot == nullptr ||
      (is_recording_ && memory_.view().terms.back().id != memory_.own_term())) {
    leave();
    return false;
  }
  switch (verdict.kind) {
    case Verdict::Kind::lead:
      return begin_term(moment, snapshot->given.value_or(Signal{}));
    case Verdict::Kind::pass:
      state_ = State::passing;
      give_by_ = Instant::max();
      give(moment.now);
      break;
    case Verdict::Kind::wait:
    case Verdict::Kind::stay_out:
      context_.wake_at(verdict.until);
      break;
  }
  return false;
}

bool CandidatePlace::begin_term(session::Moment moment, const Signal& given) {
  const bool resumes = state_ == State::resuming;
  // The store has just answered, so a renewal that is overdue comes soon.
  if (context_.is_out_of_time(moment)) {
    context_.wake_at(moment.now + kPauseAfterLoss);
    return false;
  }
  // The promotion for the term before this one has to end first.
  if (carries_ && role_.state() != CandidateRole::State::leading) return false;
  const bool carried = std::exchange(carries_, false);
  if (carried) memory_.on_re_elected();
  memory_.begin_term(moment, key_, fence_, context_.config.max_lag ? position_.position() : Rank(),
                     given.force);
  // Under a maximum lag the next choice depends on this term, so it is stored before it begins.
  is_recording_ = !resumes && !carried && context_.config.max_lag && !memory_.is_stored();
  if (is_recording_) return false;
  if (std::exchange(ends_unless_resumed_, false) || resumes) last_term_.reset();
  if (carried) {
    ready_.key = key_;
  } else if (!resumes) {
    was_last_resort_ = role_.notes().is_last_resort;
    ready_ = {.key = key_,
              .by_operator = given.by_operator,
              .round = given.round,
              .despite_drain = given.despite_drain};
  }
  ready_.since_ms = moment.wall_clock_ms;
  state_ = State::holding;
  has_led_ = true;
  return true;
}

// A candidate that only waits for a better one keeps its place until the store has taken its
// reason. A full store would not let it enter again when the wait is over.
bool CandidatePlace::keeps_place_for_now(const Verdict& verdict) const {
  if (!is_wait_for_absent(verdict.reason) || context_.ending) return false;
  const Snapshot* snapshot = context_.reader.snapshot();
  const Place* own = snapshot != nullptr ? snapshot->find(key_) : nullptr;
  return own == nullptr || !own->entry || !own->entry->waits_for_better();
}

// Whether the pending hand-over has to wait until the successor has caught up.
bool CandidatePlace::is_lag_guarded() const {
  const Snapshot* snapshot = snapshot_as_head();
  const Signal* request = snapshot != nullptr ? snapshot->pending_request() : nullptr;
  if (CONCLAVE_PLANTED(hands_over_at_once)) return false;
  return context_.config.max_lag && (request == nullptr || !request->force);
}

void CandidatePlace::catch_up(Instant now) {
  const bool is_late = context_.is_due_else_wake(now, give_by_);
  if (context_.reader.snapshot() == nullptr) {
    if (is_late && context_.ending) leave();
    return;
  }
  const Snapshot* snapshot = snapshot_as_head();
  if (snapshot == nullptr) return leave();
  if (is_asked()) {
    const std::optional<Entry>& successor = snapshot->find(snapshot->pending_request()->to)->entry;
    if (!is_lag_guarded() || has_caught_up(memory_.view(), successor, position_.final_position())) {
      state_ = State::handing_over;
      caught_up_request_ = snapshot->request_revision;
      give_by_ = context_.ending ? now + kGivingTimeout : Instant::max();
      return give(now);
    }
    if (!is_late) return;
  }
  cancelled_request_ = snapshot->request_revision;
  cancelled_as_ = kRequestBehind;
  refusal_.clear();
  state_ = State::resuming;
  context_.actions.emplace_back(
      Remark{"the hand-over is cancelled: the successor has not caught up"});
  context_.reader.refresh(now);
}

// Once a transaction that gives the turn away may be under way, the candidate never leads on this
// key: the transaction could arrive in the middle of its term.
void CandidatePlace::give(Instant now) {
  CONCLAVE_CHECK(is_giving(), "a candidate that may still lead does not give the turn away");
  if (context_.is_due_else_wake(now, give_by_)) return leave();
  if (context_.reader.snapshot() == nullptr || !may_send(now)) return;
  const Snapshot* snapshot = snapshot_as_head();
  if (snapshot == nullptr) return leave();
  const Signal* request = is_asked() ? snapshot->pending_request() : nullptr;
  const Place* successor = request != nullptr ? snapshot->find(request->to)
                           : state_ == State::passing
                               ? better_in_queue(*snapshot, memory_.view(), position_.entry())
                               : nullptr;
  const bool is_unchecked = state_ == State::handing_over && is_lag_guarded() &&
                            snapshot->request_revision != caught_up_request_;
  if (successor == nullptr || is_unchecked) return leave();
  std::optional<Signal> signal;
  if (!is_store_full_) signal = request != nullptr ? *request : Signal{};
  if (signal) signal->has_caught_up = state_ == State::handing_over && is_lag_guarded();
  request_ =
      context_.send(now, giving_txn(context_.keys, *snapshot, *successor, std::move(signal)));
}

void CandidatePlace::leave() {
  state_ = State::leaving;
  context_.actions.emplace_back(Leave{});
}

void CandidatePlace::on_left(const Result<void>& left) {
  if (state_ != State::leaving) return;
  state_ = State::out;
  // After a hand-over the key is gone already.
  if (!left && context_.ending && !context_.error && last_term_ != StopReason::hand_over) {
    context_.error = left.error();
  }
}

// A candidate must not keep a turn of which it cannot tell whether it is to lead.
void CandidatePlace::on_read_refused(Instant now) {
  if (!has_turn() || state_ == State::holding) return;
  enter_at_ = now + kPauseAfterRefusal;
  leave();
}

void CandidatePlace::on_demotion_failed() {
  last_term_ = role_.stop_reason();
  if (CONCLAVE_PLANTED(hands_over_undemoted) && last_term_ == StopReason::hand_over) {
    state_ = State::handing_over;
  }
}

void CandidatePlace::on_demoted(Instant now, bool had_failed) {
  const StopReason reason = role_.stop_reason();
  if (had_failed && state_ == State::holding && reason == StopReason::hand_over &&
      !is_forced_out()) {
    state_ = State::resuming;
    last_term_.reset();
    return;
  }
  last_term_ = reason;
  if (state_ == State::holding && reason == StopReason::hand_over && is_lag_guarded()) {
    state_ = State::catching_up;
    give_by_ = now + (context_.ending ? kGivingTimeout : context_.config.ttl);
    ends_unless_resumed_ = !context_.config.stays;
    return;
  }
  if (!context_.config.stays) context_.end(std::nullopt);
  if (state_ != State::holding) return;
  if (reason != StopReason::hand_over && (!is_asked() || is_lag_guarded())) return leave();
  if (reason == StopReason::quit) last_term_ = StopReason::hand_over;
  state_ = State::handing_over;
  give_by_ = reason == StopReason::hand_over ? Instant::max() : now + kGivingTimeout;
  context_.reader.refresh(now);
}

void CandidatePlace::on_quit(Instant now) {
  give_by_ = std::min(give_by_, now + kGivingTimeout);
}

void CandidatePlace::refuse_request(const std::string& why) {
  const Snapshot& snapshot = *snapshot_as_head();
  cancelled_request_ = snapshot.request_revision;
  // A candidate that preempts would repeat a request that was merely refused, at once and for ever.
  cancelled_as_ = snapshot.pending_request()->by_operator ? kRequestRefused : kRequestCancelled;
  refusal_ = why.empty() ? "it has failed" : why;
}

// Tells the asker why nothing comes of a request, and clears away those to earlier leaders.
void CandidatePlace::answer_request(Instant now) {
  const Snapshot* snapshot = snapshot_as_head();
  if (snapshot == nullptr || state_ != State::holding || snapshot->request_revision == 0) return;
  const Signal* request = snapshot->pending_request();
  if (request != nullptr && !request->force &&
      role_.state() == CandidateRole::State::demotion_failed) {
    cancelled_request_ = snapshot->request_revision;
    cancelled_as_ = kRequestCancelled;
    refusal_.clear();
  }
  const bool is_entering = request != nullptr && snapshot->may_enter(request->entry);
  const bool is_cancelled = snapshot->request_revision == cancelled_request_;
  const bool is_refused =
      role_.state() == CandidateRole::State::leading && !is_asked() && !is_entering;
  const bool is_due = !snapshot->request || (request != nullptr && (is_cancelled || is_refused));
  if (!is_due || !may_send(now)) return;
  const std::string& key = context_.keys.request;
  Txn txn;
  txn.compares = {created_at(key_, fence_.revision), modified_at(key, snapshot->request_revision)};
  if (request == nullptr || is_store_full_) {
    txn.success.emplace_back(Delete{.key = key});
  } else {
    Signal answer = *request;
    answer.outcome = is_cancelled ? cancelled_as_ : kRequestRefused;
    if (is_cancelled) answer.refusal = refusal_;
    txn.success.emplace_back(Put{.key = key, .value = answer.encode()});
  }
  request_ = context_.send(now, std::move(txn));
}

void CandidatePlace::yield_to_drain(Instant now) {
  const Snapshot* snapshot = snapshot_as_head();
  if (snapshot == nullptr || state_ != State::holding ||
      role_.state() != CandidateRole::State::leading)
    return;
  const Place* relief =
      was_last_resort_ ? relief_for_last_resort(*snapshot, memory_.view()) : nullptr;
  if (relief != nullptr && may_send(now)) {
    request_ = context_.send(now, request_txn(context_.keys, *snapshot, *relief, {}));
  }
  const DrainVerdict verdict = judge_drain(*snapshot, memory_.view());
  if (verdict.kind != DrainVerdict::Kind::hand_over || !may_send(now)) return;
  const Signal request{.by_operator = true, .for_drain = drain_of_head(*snapshot)->revision};
  Txn txn = request_txn(context_.keys, *snapshot, *verdict.successor, request);
  // Neither a pause nor a drain of the successor may have come since the snapshot.
  txn.compares.push_back(modified_at(context_.keys.memory, snapshot->memory_revision));
  txn.compares.push_back(absent(context_.keys.drain(verdict.successor->entry.value())));
  request_ = context_.send(now, std::move(txn));
}

void CandidatePlace::preempt(Instant now, Preemption& preemption) {
  const Snapshot* snapshot = context_.reader.snapshot();
  if (!context_.config.preempts || snapshot == nullptr) return;
  const Memory& view = memory_.view();
  // The stored entry counts, because its rank is the one that is compared.
  const Place* own = snapshot->find(key_);
  const bool waits = state_ == State::waiting && !view.pause && own != nullptr && own->entry;
  bool may_ask = waits && has_followed_last_term(view, own->entry.value());
  if (CONCLAVE_PLANTED(preempts_out_of_sync)) may_ask = waits;
  const std::optional<Signal> request =
      preemption.consider(now, *snapshot, may_ask ? key_ : std::string());
  context_.wake_at(preemption.timer());
  if (!may_ask || !request || !may_send(now)) return;
  request_ = context_.send(now, request_txn(context_.keys, *snapshot, *own, *request));
}

// Whatever has come of the transaction, the next step follows from a new snapshot.
void CandidatePlace::on_txn(Instant now, std::uint64_t request, const Result<TxnResult>& answer) {
  if (request != request_) return;
  request_ = 0;
  const bool was_full =
      std::exchange(is_store_full_, !answer && machine::is_store_full(answer.error()));
  if (answer) {
    backoff_.reset();
  } else {
    if (was_full || !is_store_full_) send_at_ = now + backoff_.next();
    if (!machine::is_transient(answer.error().code)) {
      context_.warn(answer.error());
      // The ordinary order is better than no leader.
      if (is_giving() && !is_store_full_) leave();
    }
    if (CONCLAVE_PLANTED(leads_after_unanswered_pass) && state_ == State::passing) {
      state_ = State::resuming;
      ready_ = {.key = key_};
    }
  }
  context_.reader.refresh(now);
}

}  // namespace conclave::election
