#include "conclave/failover/candidate/candidate_place.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "conclave/base/check.h"
#include "conclave/base/costly_check.h"
#include "conclave/base/text/numbers.h"
#include "conclave/failover/rules/data_loss.h"
#include "conclave/failover/rules/demotion.h"
#include "conclave/failover/rules/drain.h"
#include "conclave/failover/rules/eligibility.h"
#include "conclave/failover/rules/succession.h"
#include "conclave/session/turn/key_break.h"
#include "conclave/session/turn/turn_key.h"

namespace conclave::election {
namespace {

// How long a leader that is stopping anyway keeps trying to complete a requested hand-over.
constexpr Duration kGivingTimeout = std::chrono::seconds(1);

session::TurnConfig turn_of(const CandidateConfig& config) {
  return {.name = config.name, .kind = session::TurnKind::election, .value = config.value};
}

}  // namespace

const Snapshot* CandidatePlace::snapshot_as_head() const {
  const Snapshot* snapshot = context_.reader.snapshot();
  return snapshot != nullptr && snapshot->is_head(key_) ? snapshot : nullptr;
}

bool CandidatePlace::is_asked() const {
  const Snapshot* snapshot = snapshot_as_head();
  const Signal* request = snapshot != nullptr ? snapshot->pending_request() : nullptr;
  return request != nullptr && snapshot->request_revision != cancelled_.revision &&
         !history_.view().pause && request->to != key_ && snapshot->find(request->to) != nullptr &&
         obstacle_before(*snapshot, request->to) == nullptr;
}

// After --resume, our key can be first in the queue while our service is already promoted. We must
// not give way at once then, because the service has to be demoted before a successor leads.
bool CandidatePlace::is_asked_to_pass() const {
  return is_asked() && !takes_back_ && !leads_without_key_ &&
         !(state_ == State::resuming && needs_catch_up());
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
    history_.on_stopping(TermEnd::withdrawn);
    history_.on_demoted();
  }
  // Keep our queue key until the service is demoted, so that no other candidate leads meanwhile.
  const bool must_leave = !is_eligible && role_.has_stopped() && !keeps_place_for_now(verdict);
  switch (state_) {
    case State::out:
      if (is_eligible && (role_.has_stopped() || leads_without_key_) && session_.may_enqueue() &&
          context_.is_due_else_wake(moment.now,
                                    std::max(may_enter_at(), role_.may_campaign_at()))) {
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

// Handles a demotion that keeps failing, so the service might still accept writes. A forced
// hand-over goes ahead anyway. In any other hand-over, the leader keeps its key. It also keeps the
// key if the failure must block a failover, because clients such as etcdctl read only the queue.
// After the candidate has exited or lost its term, its stored status blocks the other candidates.
void CandidatePlace::give_up_undemoted(Instant now) {
  if (is_forced_out()) {
    state_ = State::handing_over;
    give_by_ = now + kGivingTimeout;
    give(now);
  } else if (context_.ending || role_.stop_reason() == StopReason::lost ||
             (role_.stop_reason() == StopReason::promotion_failed && context_.config.copies >= 2) ||
             (role_.stop_reason() != StopReason::hand_over &&
              !demotion_blocks_failover(position_.entry()))) {
    leave();
  }
}

void CandidatePlace::set_leads_without_key(bool is_keyless) {
  // In failsafe mode, a leader whose key has expired stays promoted and rejoins the queue. If we
  // have begun to demote the service since then, leave the queue, so that we are not re-elected.
  const bool has_ended = std::exchange(leads_without_key_, is_keyless) && !is_keyless;
  if (has_ended && (state_ == State::waiting || state_ == State::deciding)) leave();
}

void CandidatePlace::on_session_opened(Instant now) {
  if (leads_without_key_) return;
  // After a lost session, wait before rejoining the queue. Spend at most half of the time until the
  // campaign's deadline on this wait, to leave time for the campaign itself.
  requeue_at_ = now + std::min(requeue_delay_, (deadline() - now) / 2);
}

void CandidatePlace::on_session_lost() {
  state_ = State::out;
  request_ = 0;
  requeue_delay_ = context_.config.requeue_delay;
}

void CandidatePlace::enter() {
  CONCLAVE_CHECK(state_ == State::out, "a candidate has one key in the queue at a time");
  const CandidateConfig& config = context_.config;
  session::TurnConfig turn = turn_of(config);
  turn.lease = session_.link().lease;
  turn.nonce = session::candidate_nonce((std::uint64_t{session_.link().id} << 32) | ++keys_made_);
  turn.only_if_free = config.first_campaign.only_if_free && !context_.has_led;
  turn.deadline = deadline();
  turn.reports_restore = config.first_campaign.ends_after_restore;
  // Create the queue key only if our status key exists. Otherwise delayed requests could recreate
  // an ended session's lease and its queue key, but not its status key. Other candidates would then
  // assume that the queue key belongs to etcdctl, and follow its owner at once.
  turn.enters_with = session_.entry_key();
  const std::string former_key =
      std::exchange(key_, session::contender_key(turn.name, turn.lease, turn.kind, turn.nonce));
  // If a restore has removed our previous queue key, our status key might be gone too. Rewrite it.
  if (context_.keys.entry_of(former_key) == session_.entry_key()) session_.invalidate();
  state_ = State::waiting;
  takes_back_ = has_offered_key_ = is_broken_ = false;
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
  // Rejoin the queue with our existing key. The key's name is built from a lease and a nonce, so
  // parse both from the name. Require the key to exist, so that a deleted key is never recreated.
  turn.lease = static_cast<LeaseId>(
      leading_integer<std::uint64_t>(key.substr(context_.keys.queue.size()), 16));
  turn.nonce = leading_integer<std::uint64_t>(key.substr(key.rfind('-') + 1), 16);
  turn.enters_with = key;
  key_ = key;
  fence_ = fence;
  if (ready_.key != key) ready_ = {.key = key};
  state_ = State::waiting;
  takes_back_ = true;
  has_offered_key_ = is_broken_ = false;
  // The leader's registry key is back on this session's lease, so resume keeping it up to date.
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
  const bool stays = context_.config.stays();
  // `mismatch` means that our status key is gone, so write that key again.
  if (error.code == Errc::mismatch) session_.invalidate();
  // A hand-over never deletes our status key. So if that key is gone, the store was probably
  // restored, even if its revision has caught up since.
  if (error.code == Errc::mismatch) context_.end_after_restore({Errc::not_held, error.message});
  if (error.code == Errc::session_lost) context_.end_after_restore(error);
  // `not_held` means that a hand-over has deleted our queue key, so we normally rejoin at once.
  if (error.code == Errc::session_lost || error.code == Errc::mismatch) {
    enter_at_ = now + kPauseAfterLoss;
  } else if (error.code != Errc::not_held || (session_.is_foreign() && !stays)) {
    enter_at_ = now + kPauseAfterRefusal;
    stays || machine::is_store_full(error) ? context_.on_refused(error) : context_.end(error);
  }
}

// A leader leaves the queue after its demotion. While a term is resuming, the service may be
// promoted with no demotion running yet, so our key is left to expire instead of being deleted.
void CandidatePlace::on_turn_broken() {
  is_broken_ = true;
  if (state_ == State::resuming) return on_turn_lost();
  if (has_turn() && state_ != State::holding) leave();
}

bool CandidatePlace::use_turn(session::Moment moment, const Verdict& verdict) {
  // Without permission to publish our status, lead as soon as we are first, as etcdctl does.
  if (session_.is_foreign()) return begin_term(moment, {});
  if (context_.reader.snapshot() == nullptr) return false;
  const Snapshot* snapshot = snapshot_as_head();
  // Leave the queue if our key is not first. Also leave if a later term has appeared in the history
  // while we were storing our own term, because we were elected without knowing of the later term.
  if (snapshot == nullptr ||
      (is_recording_ && history_.view().terms.back().id != history_.own_term())) {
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
  // Do not begin a term on a lease that is about to expire. The store is reachable, so a renewal
  // should arrive soon.
  if (context_.is_out_of_time(moment)) {
    context_.wake_at(moment.now + kPauseAfterLoss);
    return false;
  }
  // In failsafe mode, a leader can be re-elected while a promotion is still running. Wait for it.
  if (leads_without_key_ && role_.state() != CandidateRole::State::leading) return false;
  const bool was_keyless = std::exchange(leads_without_key_, false);
  if (was_keyless) history_.on_re_elected();
  history_.begin_term(moment, key_, fence_, context_.config.max_lag ? position_.position() : Rank(),
                      given.force);
  // With max_lag, store the term before the promotion, because the next election depends on it.
  is_recording_ = !resumes && !was_keyless && context_.config.max_lag && !history_.is_stored();
  if (is_recording_) return false;
  if (std::exchange(ends_unless_resumed_, false) || resumes) last_term_.reset();
  if (was_keyless) {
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
  context_.has_led = true;
  return true;
}

// Whether to stay in the queue until our status says that we wait for a better candidate. If the
// store is full, the status write fails and we stay, as we could not create our queue key again.
bool CandidatePlace::keeps_place_for_now(const Verdict& verdict) const {
  if (!is_wait_for_absent(verdict.reason) || context_.ending) return false;
  const Snapshot* snapshot = context_.reader.snapshot();
  const Place* own = snapshot != nullptr ? snapshot->find(key_) : nullptr;
  return own == nullptr || !own->entry || !own->entry->waits_for_better();
}

bool CandidatePlace::needs_catch_up() const {
  const Snapshot* snapshot = snapshot_as_head();
  const Signal* request = snapshot != nullptr ? snapshot->pending_request() : nullptr;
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
    if (!needs_catch_up() ||
        has_caught_up(history_.view(), successor, position_.final_position())) {
      state_ = State::handing_over;
      caught_up_request_ = snapshot->request_revision;
      give_by_ = context_.ending ? now + kGivingTimeout : Instant::max();
      return give(now);
    }
    if (!is_late) return;
  }
  cancelled_ = {snapshot->request_revision, RequestOutcome::behind};
  state_ = State::resuming;
  context_.actions.emplace_back(
      Remark{"the hand-over is cancelled: the successor has not caught up"});
  context_.reader.refresh(now);
}

// Sends the transaction that deletes all queue keys ahead of the successor's, including ours. We
// must never lead with this key afterwards, because a delayed transaction could delete it mid-term.
void CandidatePlace::give(Instant now) {
  CONCLAVE_CHECK(is_giving(), "a candidate that may still lead does not give the turn away");
  if (context_.is_due_else_wake(now, give_by_)) return leave();
  if (context_.reader.snapshot() == nullptr || !may_send(now)) return;
  const Snapshot* snapshot = snapshot_as_head();
  if (snapshot == nullptr) return leave();
  const Signal* request = is_asked() ? snapshot->pending_request() : nullptr;
  const Place* successor = request != nullptr ? snapshot->find(request->to)
                           : state_ == State::passing
                               ? better_in_queue(*snapshot, history_.view(), position_.entry())
                               : nullptr;
  const bool is_unchecked = state_ == State::handing_over && needs_catch_up() &&
                            snapshot->request_revision != caught_up_request_;
  if (successor == nullptr || is_unchecked) return leave();
  std::optional<Signal> signal;
  if (!is_store_full_) signal = request != nullptr ? *request : Signal{};
  if (signal) signal->has_caught_up = state_ == State::handing_over && needs_catch_up();
  has_offered_key_ = true;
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
  // Ignore the error if a hand-over has deleted the key, or an operator has run --break.
  const bool is_expected = last_term_ == StopReason::hand_over || is_broken_;
  if (!left && context_.ending && !context_.error && !is_expected) {
    context_.error = left.error();
  }
}

// Leaves the queue, because a candidate that cannot read the election would block all others.
void CandidatePlace::on_read_refused(Instant now) {
  if (!has_turn() || state_ == State::holding) return;
  enter_at_ = now + kPauseAfterRefusal;
  leave();
}

void CandidatePlace::on_demotion_failed() {
  last_term_ = role_.stop_reason();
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
  if (state_ == State::holding && reason == StopReason::hand_over && needs_catch_up()) {
    state_ = State::catching_up;
    give_by_ = now + (context_.ending ? kGivingTimeout : context_.config.ttl);
    ends_unless_resumed_ = !context_.config.stays();
    return;
  }
  if (!context_.config.stays()) context_.end(std::nullopt);
  if (state_ != State::holding) return;
  if (reason != StopReason::hand_over && (!is_asked() || needs_catch_up())) return leave();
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
  // Answer an operator's request with `refused`, but another candidate's request with `cancelled`.
  // A candidate that got `refused` would repeat its request at once.
  using enum RequestOutcome;
  cancelled_ = {snapshot.request_revision,
                snapshot.pending_request()->by_operator ? refused : cancelled,
                why.empty() ? "it has failed" : why};
}

// Marks a hand-over request as refused or cancelled, and deletes requests made to earlier leaders.
void CandidatePlace::answer_request(Instant now) {
  const Snapshot* snapshot = snapshot_as_head();
  if (snapshot == nullptr || state_ != State::holding || snapshot->request_revision == 0) return;
  const Signal* request = snapshot->pending_request();
  if (request != nullptr && !request->force &&
      role_.state() == CandidateRole::State::demotion_failed) {
    cancelled_ = {snapshot->request_revision, RequestOutcome::cancelled};
  }
  const bool is_entering = request != nullptr && may_enter(*snapshot, request->entry);
  const bool is_cancelled = snapshot->request_revision == cancelled_.revision;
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
    Signal response = *request;
    response.set_outcome(is_cancelled ? cancelled_.outcome : RequestOutcome::refused);
    if (is_cancelled) response.refusal = cancelled_.refusal;
    txn.success.emplace_back(Put{.key = key, .value = response.encode()});
  }
  request_ = context_.send(now, std::move(txn));
}

void CandidatePlace::step_down_if_due(Instant now) {
  const Snapshot* snapshot = snapshot_as_head();
  if (snapshot == nullptr || state_ != State::holding ||
      role_.state() != CandidateRole::State::leading)
    return;
  const DrainVerdict verdict = decide_drain(*snapshot, history_.view());
  const bool is_drained = verdict.kind != DrainVerdict::Kind::none;
  const Place* successor = verdict.successor;
  // relief_for_last_resort() reads our stored status, so wait until that status is up to date.
  const Entry* stored = snapshot->holder_of(key_);
  const bool are_copies_stored = !role_.notes().awaits_copies && stored != nullptr &&
                                 stored->notes.copies == role_.notes().copies;
  if (!is_drained && seeks_relief() && are_copies_stored) {
    successor = relief_for_last_resort(*snapshot, history_.view());
  }
  if (successor == nullptr || !may_send(now)) return;
  Signal request;
  if (is_drained) request = {.by_operator = true, .for_drain = drain_of_head(*snapshot)->revision};
  Txn txn = request_txn(context_.keys, *snapshot, *successor, request);
  // Fail if, since the snapshot, failover has been paused or a rollout has begun to take the
  // successor's host out of service.
  txn.compares.push_back(modified_at(context_.keys.history, snapshot->history_revision));
  txn.compares.push_back(absent(context_.keys.drain(successor->entry.value())));
  request_ = context_.send(now, std::move(txn));
}

void CandidatePlace::preempt(Instant now, Preemption& preemption) {
  const Snapshot* snapshot = context_.reader.snapshot();
  if (!context_.config.preempts || snapshot == nullptr) return;
  const History& view = history_.view();
  // To decide whether we outrank the leader, use our published priority, not our local value.
  const Place* own = snapshot->find(key_);
  const bool waits = state_ == State::waiting && !view.pause && own != nullptr && own->entry;
  const bool may_ask = waits && has_followed_last_term(view, own->entry.value());
  const std::optional<Signal> request =
      preemption.consider(now, *snapshot, may_ask ? key_ : std::string());
  context_.wake_at(preemption.timer());
  if (!may_ask || !request || !may_send(now)) return;
  request_ = context_.send(now, request_txn(context_.keys, *snapshot, *own, *request));
}

// The election is read again after any outcome, and the new snapshot decides the next step.
void CandidatePlace::on_txn(Instant now, std::uint64_t request, const Result<TxnResult>& response) {
  if (request != request_) return;
  request_ = 0;
  const bool was_full =
      std::exchange(is_store_full_, !response && machine::is_store_full(response.error()));
  if (response) {
    backoff_.reset();
  } else {
    if (was_full || !is_store_full_)
      send_at_ = now + lasting_refusal_.pause(now, response.error(), backoff_.next());
    if (!machine::is_transient(response.error().code)) {
      context_.warn(response.error());
      // If the store refuses the hand-over, leave the queue, so that the next candidate can lead.
      if (is_giving() && !is_store_full_) leave();
    }
  }
  context_.reader.refresh(now);
}

void CandidatePlace::check_invariants() const {
  const bool may_lead = state_ != State::out && state_ != State::leaving && !is_giving();
  CONCLAVE_CHECK(!may_lead || !has_offered_key_, "a key that was given away never leads");
  const bool gives_way = is_giving() || state_ == State::catching_up;
  CONCLAVE_COSTLY_CHECK(!gives_way || role_.has_stopped() || role_.is_cleaning_up(),
                        "a leader is demoted before it hands over");
  const bool campaigns = state_ == State::waiting || state_ == State::deciding;
  CONCLAVE_COSTLY_CHECK(
      !campaigns || !role_.has_stopped() || role_.state() == CandidateRole::State::idle,
      "a candidate whose demotion keeps failing leaves the queue");
}

}  // namespace conclave::election
