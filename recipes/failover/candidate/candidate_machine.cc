#include "conclave/failover/candidate/candidate_machine.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <string>
#include <utility>

#include "conclave/base/check.h"
#include "conclave/base/costly_check.h"
#include "conclave/failover/rules/demotion.h"
#include "conclave/failover/rules/differences.h"
#include "conclave/failover/rules/followers.h"
#include "conclave/failover/rules/holders.h"

namespace conclave::election {

namespace {

// How long an exiting candidate waits for its demotion and its final position to be stored.
constexpr Duration kRecordingTimeout = std::chrono::seconds(1);
// The exit waits this long instead if max_lag is set, as the next election needs the position.
constexpr Duration kFinalReadingTimeout = std::chrono::seconds(5);

// The first candidate in the queue logs and publishes why it waits only after this long.
constexpr Duration kLoggedWaitMin = std::chrono::seconds(1);
// Waits that occur in every failover are logged only if nobody has led for this long.
constexpr Duration kLoggedVacancyMin = std::chrono::seconds(3);

TermEnd term_end_of(StopReason reason, bool is_preempted) {
  using enum TermEnd;
  constexpr std::array kEnds{hand_over, quit, unhealthy, promotion_failed, cut_off, lost};
  const TermEnd end = kEnds.at(std::to_underlying(reason));
  return end == hand_over && is_preempted ? preempted : end;
}

}  // namespace

using PlaceState = CandidatePlace::State;
using RoleState = CandidateRole::State;

CandidateMachine::CandidateMachine(CandidateConfig config) : context_(std::move(config)) {
  if (context_.config.name.empty()) {
    context_.end(Error{Errc::invalid_argument, "a name must not be empty"});
  }
}

// The order of the steps in this function matters.
void CandidateMachine::advance(Moment moment) {
  if (finished_) return;
  const Instant now = moment.now;
  context_.timer = Instant::max();
  role_.advance(now);
  end_at_deadline(now);
  if (!context_.ending) session_.open_if_due(now);
  update_from_snapshot(moment);

  // Check for paused failover before any demotion, because a paused leader must stay promoted even
  // if its service is unhealthy or its session is lost.
  pause_.advance(moment, is_active());
  note_replay(now);
  if (const std::optional<StopReason> reason = reason_to_stop(moment)) role_.demote(now, *reason);
  prepare_hand_over(now);
  note_stop();
  place_.set_leads_without_key(leads_without_key());
  // Revoke a lost session's lease only after the demotion, because our key on that lease stops
  // others from leading. In failsafe mode, do not wait if the others have promised not to lead.
  if (role_.has_stopped() || failsafe_.needs_no_lease()) session_.end_former_sessions(now);
  shorten_outage(now);

  // Call want() before verdict(), because want() may discard an outdated snapshot.
  context_.reader.want(now, interest());
  const Verdict present = verdict(now);
  if (present.kind == Verdict::Kind::stay_out && present.until > now) {
    context_.wake_at(present.until);
  }
  note_wait(now, present);
  log_long_vacancy(now, present);
  if (place_.advance(moment, present, may_campaign())) {
    CONCLAVE_CHECK(moment.session_valid(), "no promotion begins without a lease");
    failsafe_.on_promotion();
    failsafe_.set_position({});
    role_.promote(place_.key(), place_.fence());
  }

  // The step above may have promoted this candidate, which then must not follow anybody.
  update_from_snapshot(moment);
  const Snapshot* snapshot = context_.reader.snapshot();
  if (snapshot != nullptr && is_active()) follow_or_detach(now, *snapshot);

  // The writes come last, so that they describe the outcome of all steps above.
  write_to_store(now);
  finish_if_due(moment);
  check_invariants(moment);
}

void CandidateMachine::check_invariants(Moment moment) const {
  role_.check_invariants();
  place_.check_invariants();
  failsafe_.check_invariants(moment.now);
  copies_.check_invariants();
  const bool acts = role_.state() == RoleState::promoting || role_.state() == RoleState::leading;
  CONCLAVE_CHECK(!acts || role_.is_healthy(), "an unhealthy leader is demoted");
  // The remaining checks depend on the store's responses, which must never abort a user's process.
  if (!costly_checks_are_on) return;
  pause_.check_invariants();
  CONCLAVE_CHECK(!acts || place_.state() == PlaceState::holding || leads_without_key(),
                 "a leader has the first key, or its peers' promises");
  CONCLAVE_CHECK(!acts || failsafe_.with_promises(moment).session_valid(),
                 "a leader is demoted before its deadline");
  CONCLAVE_CHECK(!acts || !history_.owes_demotion(), "a leader owes no demotion");
  CONCLAVE_CHECK(role_.state() == RoleState::leading || published_role().ready.empty(),
                 "only a promoted leader is announced");
}

// Shortens the wait for a new leader after an outage or a restart. Revokes the leases of our dead
// processes, and rejoins the queue early if no former leader can still be active.
void CandidateMachine::shorten_outage(Instant now) {
  const Snapshot* snapshot = context_.reader.snapshot();
  if (!context_.config.is_remembered || snapshot == nullptr || !history_.is_current()) return;
  const bool is_demoted = role_.state() == RoleState::idle && history_.is_demoted() &&
                          role_.reason() != Reason::demotion_fails;
  // If our key has expired, do not wait behind a restored key, or failsafe mode would time out.
  if (is_demoted || leads_without_key()) {
    session_.end_sessions_of_predecessors(now, *snapshot, failsafe_.run());
  }
  if (now < place_.may_enter_at() &&
      has_everybody_reported(*snapshot, history_.view(), history_.records())) {
    place_.end_requeue_delay();
  }
}

void CandidateMachine::follow_or_detach(Instant now, const Snapshot& snapshot) {
  const CandidateConfig& config = context_.config;
  const History& view = history_.view();
  const Place* leader = role_.leader_to_follow(snapshot, view, place_.key());
  role_.follow(leader != nullptr && position_.record_upstream(snapshot, *leader) ? leader
                                                                                 : nullptr);

  // With --copies, a leader needs replicas to acknowledge its writes. Stop replicating once its
  // term ends, so that a leader that merely hangs cannot complete any more writes.
  if (config.copies == 0 || view.vacant_after() == 0 || view.pause || leader != nullptr) return;
  if (role_.state() != RoleState::idle || role_.reason() == Reason::demotion_fails) return;
  const bool is_handed_over = snapshot.given && snapshot.given->has_caught_up;
  const bool awaits_demotion = history_.owes_demotion() && config.service.cleans_up;
  if (is_handed_over || awaits_demotion || position_.entry().follower.is_detached) return;
  // Keep replicating while failsafe mode might let the last leader go on leading without its key.
  if (failsafe_.clearance(now).kind != Clearance::Kind::clear) return;
  role_.detach(view.terms.back().fence);
}

void CandidateMachine::write_to_store(Instant now) {
  const Entry own = entry();
  // If we exit because a flag is missing, keep our stored status for the next start to check.
  const bool is_recorded = context_.config.is_remembered && history_.has_read() && !lacks_flag_;
  session_.publish(now, own, is_recorded, published_role(), place_.key_in_queue());
  history_.note_unreplicated_writes(own.alone.has_unreplicated_writes, session_.is_written());
  copies_.send_order(now, session_.is_written() && !history_.owes_new_serial());
  history_.write_if_due(now);
  role_.finish_withdrawal(now, session_.is_withdrawn());
  place_.answer_request(now);
  place_.step_down_if_due(now);
  place_.preempt(now, role_.preemption());
  context_.reader.move_actions(context_.actions);
}

void CandidateMachine::finish_if_due(Moment moment) {
  const bool is_out = place_.state() == PlaceState::out;
  if (!context_.ending || !is_out || !role_.has_stopped() || !may_finish(moment)) return;
  finished_ = true;
  context_.actions.emplace_back(
      Finished{.error = context_.error,
               .last_term = place_.last_term(),
               .demotion_due = role_.state() == RoleState::demotion_failed,
               .entry_key = session_.entry_key(),
               .lacks_flag = lacks_flag_});
}

void CandidateMachine::update_from_snapshot(Moment moment) {
  history_.update(moment);
  failsafe_.advance(moment);
  if (const Snapshot* snapshot = context_.reader.snapshot()) {
    if (context_.config.heir && !context_.ending) inherit_limits(*snapshot, *context_.config.heir);
    is_vacant_ = snapshot->acting_leader() == nullptr;
    const Drain* drain = snapshot->drain_of(role_.entry());
    is_drained_ = drain != nullptr;
    if (is_drained_) role_.note_drain(*drain);
    vacant_since_ = is_vacant_ ? std::optional(vacant_since_.value_or(moment.now)) : std::nullopt;
  }
  position_.advance(moment.now, {.queue_key = place_.key_in_queue(),
                                 .catches_up = place_.state() == PlaceState::catching_up,
                                 .may_enter_at = place_.may_enter_at(),
                                 .deadline = place_.deadline()});
  copies_.advance(moment.now);
  note_objection(moment.now);
  if (!lacks_flag_) log_differences();
}

void CandidateMachine::inherit_limits(const Snapshot& snapshot, const Heir& heir) {
  const Term* last = history_.view().last_promoted();
  const auto record = history_.records().find(last != nullptr ? last->candidate : "");
  const Entry* leader = record != history_.records().end() ? &record->second : nullptr;
  CandidateConfig& config = context_.config;
  Result<Limits> limits = Limits{config.copies, config.max_lag};
  if (heir.given) {
    limits = stricter_limits(history_.view(), leader, position_.entry(), heir);
  } else if (const auto from = source_of_limits(snapshot, leader, position_.entry(), heir); !from) {
    limits = from.error();
  } else if (const Entry* source = *from) {
    limits = Limits{source->copies, source->max_lag};
    config.is_asynchronous = source->settings.is_asynchronous;
  }
  lacks_flag_ = !limits;
  if (!limits) return context_.end(limits.error());
  config.max_lag = limits->max_lag;
  const bool is_new = std::exchange(config.copies, limits->copies) != limits->copies;
  position_.take_limits();
  if (is_new && config.on_copies) config.on_copies(config.copies);
  if (is_new && config.copies == 0 && !heir.given) {
    context_.actions.emplace_back(
        Remark{"taking over the leader's --copies 1 or --max-lag, so a failover can lose writes; "
               "--copies 2 ends that"});
  }
}

void CandidateMachine::log_differences() {
  const Snapshot* snapshot = context_.reader.snapshot();
  const Place* leader = snapshot != nullptr ? snapshot->acting_leader() : nullptr;
  if (leader == nullptr || !leader->entry || context_.config.has_no_service) return;
  Entry own = position_.entry();
  failsafe_.add_to(own);
  const std::string text = differences_from(*leader->entry, own, /*only_values=*/false);
  if (std::exchange(differences_, text) == text || text.empty()) return;
  context_.actions.emplace_back(
      Remark{"warning: this candidate has " + text + "; give all candidates the same flags"});
}

Verdict CandidateMachine::verdict(Instant now) const {
  const Snapshot* snapshot = history_.is_current() ? context_.reader.snapshot() : nullptr;
  Entry own = with_copies_in_force(place_.resumes() ? nullptr : snapshot, position_.entry());
  own.key = session_.entry_key();
  return decide(
      {.snapshot = snapshot,
       .history = history_.view(),
       .records = history_.records(),
       .own = own,
       .stage = place_.stage(),
       .queue_key = place_.key_in_queue(),
       .own_term = history_.own_term(),
       .is_kept_by_pause = !pause_.kept_key().empty(),
       .is_asked_to_pass = place_.is_asked_to_pass(),
       .is_behind = place_.resumes() ? position_.is_behind() : position_.lag().was_read_behind(),
       .is_reading_overdue = position_.queries().is_overdue(),
       .position_moves = position_.has_moved(),
       .position_at_promotion = position_.position_at_promotion(),
       .clearance = failsafe_.clearance(now),
       .last_objection = objection_,
       .now = now,
       .vacant_since = vacant_since_.value_or(now),
       .has_turn_since = place_.has_turn_since(),
       .recovered_at = position_.lag().recovered_at(),
       .answered_at = position_.queries().answered_at(),
       .ttl = context_.config.ttl});
}

void CandidateMachine::note_objection(Instant now) {
  if (context_.reader.snapshot() == nullptr || role_.reason() != Reason::none) return;
  std::optional<Verdict> objection = verdict(now);
  if (objection->kind != Verdict::Kind::stay_out) objection.reset();
  // With --copies, every failover first waits for replication to stop; see log_long_vacancy().
  if (objection && objection != objection_ && objection->reason != Reason::detaching &&
      role_.state() == RoleState::idle && (is_vacant_ || objection->reason == Reason::no_service)) {
    context_.actions.emplace_back(Remark{"not campaigning: " + objection->sentence()});
  }
  objection_ = std::move(objection);
}

void CandidateMachine::note_wait(Instant now, const Verdict& verdict) {
  const bool waits = verdict.kind == Verdict::Kind::wait && verdict.reason != Reason::not_first &&
                     context_.is_due_else_wake(now, place_.has_turn_since() + kLoggedWaitMin);
  const std::string before = std::exchange(wait_text_, waits ? verdict.sentence() : "");
  if (waits && wait_text_ != before) {
    context_.actions.emplace_back(Remark{"not leading yet: " + wait_text_});
  }
}

// Logs why nobody has led for a long time, in two cases that note_objection() and note_wait() omit.
// Every candidate logs this, because the first key in the queue may belong to a dead process.
void CandidateMachine::log_long_vacancy(Instant now, const Verdict& verdict) {
  const Snapshot* snapshot = context_.reader.snapshot();
  if (snapshot == nullptr || context_.config.copies == 0) return;
  std::string text;
  if (verdict.reason == Reason::detaching) {
    text = "not campaigning: " + verdict.sentence();
  } else if (verdict.reason == Reason::not_first && place_.state() == PlaceState::waiting &&
             !snapshot->queue.empty() && !snapshot->is_head(place_.key())) {
    text = "not leading yet: " + snapshot->queue.front().label() +
           " is first in the queue, until it leads, gives way or loses its lease";
  }
  const bool lasts = !text.empty() && vacant_since_ &&
                     context_.is_due_else_wake(now, *vacant_since_ + kLoggedVacancyMin);
  if (lasts && text != vacancy_text_) context_.actions.emplace_back(Remark{text});
  vacancy_text_ = lasts ? text : "";
}

// If the history of terms is stored, a new session must read it before the candidate campaigns.
bool CandidateMachine::may_campaign() const {
  return is_active() &&
         (place_.resumes() || !context_.config.is_remembered || history_.is_current());
}

Entry CandidateMachine::entry() const {
  Entry entry = position_.entry();
  const PlaceState state = place_.state();
  failsafe_.add_to(entry);
  entry.wait_text = wait_text_;
  copies_.add_to(entry);
  add_failed_demotion(entry);
  entry.awaits_successor = state == PlaceState::catching_up;
  entry.pause.kept_key = pause_.kept_key();
  entry.pause.is_restored = !entry.pause.kept_key.empty() && position_.is_restored();
  entry.pause.is_confirmed = !entry.pause.kept_key.empty() && role_.has_stopped() &&
                             !role_.is_pausing() && !role_.has_guard_order();
  if (state != PlaceState::out && context_.keys.entry_of(place_.key()) != session_.entry_key()) {
    entry.pause.kept_key = place_.key();
  }
  const bool has_term =
      state == PlaceState::holding || place_.resumes() || !entry.pause.kept_key.empty();
  if (entry.reason == Reason::none && !has_term && objection_) {
    entry.set_reason(objection_->reason, objection_->other);
  }
  return entry;
}

// While our stored status reports a failed demotion, the other candidates may be unable to lead.
void CandidateMachine::add_failed_demotion(Entry& entry) const {
  const auto record = history_.records().find(context_.candidate);
  if (!context_.config.service.cleans_up) {
    // On exit, do not store the demotion as failing, because no later process would ever finish it.
    if (context_.ending && entry.reason == Reason::demotion_fails) entry.set_reason(Reason::ending);
  } else if (history_.owes_demotion() && record != history_.records().end()) {
    // This process has inherited the demotion, so keep the failure that the earlier process stored.
    if (record->second.reason == Reason::demotion_fails) entry.set_reason(Reason::demotion_fails);
    if (entry.reason == Reason::demotion_fails && entry.notes.copies == 0)
      entry.notes.copies = record->second.notes.copies;
  }
  if (place_.state() == PlaceState::holding && demotion_blocks_failover(entry))
    entry.wait_text = kFailedDemotionAdvice;
}

void CandidateMachine::note_replay(Instant now) {
  if (context_.reader.snapshot() == nullptr) return;
  if (role_.state() != RoleState::leading || !place_.is_asked()) return replay_wait_.reset();
  const Snapshot& snapshot = *context_.reader.snapshot();
  if (replay_wait_ && replay_wait_->request() != snapshot.request_revision) replay_wait_.reset();
  if (!awaits_replay(snapshot)) return;
  if (!replay_wait_) replay_wait_.emplace(now, snapshot.request_revision);
  replay_wait_->observe(now, *snapshot.holder_of(snapshot.pending_request()->to),
                        context_.config.service.has_prepare_hook && !awaits_preparation());
}

// Call this only while a hand-over is requested.
bool CandidateMachine::awaits_successors_replay() const {
  return replay_wait_ && !replay_wait_->is_over() && awaits_replay(*context_.reader.snapshot());
}

// The service keeps leading while it prepares a hand-over, and while the successor replays its
// data. So clients see no interruption if the hand-over is refused.
void CandidateMachine::prepare_hand_over(Instant now) {
  if (role_.state() != RoleState::leading || !place_.is_asked()) return;
  const Snapshot& snapshot = *context_.reader.snapshot();
  if (awaits_successors_replay() &&
      context_.is_due_else_wake(now, replay_wait_.value().deadline())) {
    return place_.refuse_request(std::string(kSlowReplayRefusal));
  }
  if (!awaits_preparation()) return;
  if (role_.preparation().has_failed(snapshot.request_revision)) {
    return place_.refuse_request(role_.notes().refusal);
  }
  const std::string& successor = snapshot.find(snapshot.pending_request()->to)->kv.value;
  const std::string refusal = why_writes_would_wait(snapshot, position_.entry(), successor);
  if (!refusal.empty()) return place_.refuse_request(refusal);
  role_.prepare(snapshot.request_revision, successor);
}

// Call this only while a hand-over is requested.
bool CandidateMachine::awaits_preparation() const {
  const Snapshot& snapshot = *context_.reader.snapshot();
  return context_.config.service.has_prepare_hook && !snapshot.pending_request()->force &&
         !role_.preparation().has_succeeded(snapshot.request_revision);
}

void CandidateMachine::note_stop() {
  if (role_.state() < RoleState::withdrawing || role_.is_cleaning_up()) return;
  const Snapshot* snapshot = context_.reader.snapshot();
  const Signal* request = snapshot != nullptr ? snapshot->pending_request() : nullptr;
  history_.on_stopping(
      term_end_of(role_.stop_reason(), request != nullptr && !request->by_operator));
}

// Delays the exit until the demotion is stored, so that the next process does not demote again.
bool CandidateMachine::may_finish(Moment moment) {
  const CandidateConfig& config = context_.config;
  if (history_.own_term() == 0 || !moment.session_valid() || !pause_.kept_key().empty())
    return true;
  const bool owes_position = config.rank_changes &&
                             history_.view().vacant_after() == history_.own_term() &&
                             (position_.queries().is_outdated() || !session_.is_written() ||
                              !has_fresh_position(history_.view(), position_.entry()));
  if (!history_.has_unrecorded_demotion() && !owes_position) return true;
  if (!finishing_since_) finishing_since_ = moment.now;
  const Duration timeout =
      owes_position && config.max_lag ? kFinalReadingTimeout : kRecordingTimeout;
  return context_.is_due_else_wake(moment.now, finishing_since_.value() + timeout);
}

void CandidateMachine::end_at_deadline(Instant now) {
  first_attempt_end_ = std::min(first_attempt_end_, now + session::kFirstAttemptTime);
  const Instant end = std::max(place_.deadline(), first_attempt_end_);
  // In the queue, leave the deadline to TurnMachine, which reports a more precise error.
  if (place_.state() == PlaceState::waiting || !context_.is_due_else_wake(now, end)) return;
  const std::string& warning = context_.last_warning;
  context_.end(
      session_.is_connected()
          ? Error{Errc::timed_out, "the wait for " + context_.config.name + " timed out"}
          : Error{Errc::unavailable, warning.empty() ? "no answer from the cluster" : warning});
}

// Returns the most urgent reason to demote the service, or nullopt if there is no reason.
std::optional<StopReason> CandidateMachine::reason_to_stop(Moment moment) {
  if (role_.state() == RoleState::idle) return std::nullopt;
  const bool holds = place_.state() == PlaceState::holding || leads_without_key();
  // After a failed demotion we give up our queue key on purpose, so do not report the key as lost.
  if (!holds && role_.state() == RoleState::demotion_failed) return std::nullopt;
  if (!holds || (session_.is_rolled_back() && !failsafe_.needs_no_lease())) return StopReason::lost;
  if (place_.is_broken()) return StopReason::lost;
  // After the store is wiped, we can be elected before the election's history is written back. Step
  // down if that history shows that an operator had paused failover while another candidate led.
  const Term* paused = history_.view().awaited_term();
  if (context_.config.is_remembered && paused != nullptr && paused->id != history_.own_term()) {
    return StopReason::lost;
  }
  const Term* own = history_.view().find(history_.own_term());
  if (own != nullptr && own->is_disputed) return StopReason::lost;
  if (context_.is_out_of_time(failsafe_.with_promises(moment))) return StopReason::out_of_time;
  if (!role_.is_healthy()) return StopReason::unhealthy;
  if (context_.ending) return StopReason::quit;
  if (role_.state() == RoleState::leading && !leads_without_key() && place_.is_asked() &&
      !awaits_preparation() && !awaits_successors_replay()) {
    return StopReason::hand_over;
  }
  return std::nullopt;
}

SnapshotReader::Interest CandidateMachine::interest() const {
  using Interest = SnapshotReader::Interest;
  const CandidateConfig& config = context_.config;
  // A follower keeps watching without a session, because a slow or full store may grant no lease.
  if (!session_.is_connected() && !(context_.was_queued && config.follows())) return Interest::none;
  if (config.preempts || config.max_lag || config.failsafe) return Interest::entries;
  const Reason objection = objection_ ? objection_->reason : Reason::none;
  if (replay_wait_ || objection == Reason::no_service || objection == Reason::demotion_awaited) {
    return Interest::entries;
  }
  // A follower watches the status of all candidates, to compare its position with the leader's.
  if (config.rank_changes && config.has_follow_hook()) return Interest::entries;
  // A leader that wants to step down watches the other candidates, until one can take over.
  const bool steps_down = is_drained_ || place_.seeks_relief();
  if (steps_down && config.stays() && place_.has_turn()) return Interest::entries;
  if (config.is_remembered && config.rank_changes && is_vacant_) return Interest::entries;
  if (config.follows() || config.is_remembered || history_.view().pause) return Interest::queue;
  // Read the election once, so that a mistyped command says at once why it does not campaign. Wait
  // until our status is written, which shows that we have permission for the election's keys.
  if (config.has_no_service && !history_.has_read() && session_.is_written())
    return Interest::signals;
  return place_.has_turn() && !session_.is_foreign() ? Interest::signals : Interest::none;
}

PublishedRole CandidateMachine::published_role() const {
  if (role_.state() == RoleState::leading && place_.state() == PlaceState::holding) {
    return {PublishedRole::Kind::leader, place_.key(), place_.fence(), place_.ready().encode()};
  }
  // On --resume the leader is promoted again. It stays in the registry, so clients see no gap.
  if (place_.takes_back() && role_.state() <= RoleState::promoting) {
    return {PublishedRole::Kind::leader, place_.key(), place_.fence()};
  }
  if (serves_as_follower() && !context_.config.as_follower.key.empty())
    return {PublishedRole::Kind::follower};
  return {};
}

bool CandidateMachine::serves_as_follower() const {
  // A restarted follower cannot run its --on-follower hook while failover is paused. It still
  // counts as a follower if its previous process had followed the current leader.
  const History& view = history_.view();
  const bool has_followed_before = context_.config.is_remembered && view.paused_term() != nullptr &&
                                   pause_.kept_key().empty() &&
                                   has_followed_last_term(view, position_.entry());
  return (role_.is_following() || has_followed_before) && role_.may_lead() && is_active();
}

Serving CandidateMachine::serving(Moment moment) const {
  const bool is_in_time =
      moment.now + context_.config.stop_margin < failsafe_.with_promises(moment).valid_until;
  bool leads = role_.is_promoted() && is_in_time;
  if (role_.state() == RoleState::idle && history_.owes_demotion()) {
    // A paused leader needs no lease, until --resume may have moved its key to our session's lease.
    const bool is_kept = !pause_.kept_key().empty();
    const bool is_resuming =
        role_.has_guard_order() || (is_kept && history_.view().pause.value().resuming);
    leads = is_resuming ? is_in_time : is_kept;
  }
  // A follower that can reach neither the leader nor the store cannot know its own lag.
  const bool is_isolated = role_.notes().cannot_reach_leader && !moment.session_valid();
  return {.is_healthy = role_.is_healthy(),
          .leads = leads && role_.is_healthy(),
          .follows = serves_as_follower(),
          .lag = is_isolated ? Rank() : position_.lag().unapplied()};
}

void CandidateMachine::set_healthy(Moment moment, bool healthy) {
  role_.set_healthy(healthy);
  advance(moment);
}

void CandidateMachine::set_rank(Moment moment, Rank rank, std::uint64_t serial,
                                Provenance provenance) {
  position_.convert_old_numbering(rank, provenance);
  role_.set_rank(rank);
  position_.on_position(moment.now, rank, serial, std::move(provenance));
  failsafe_.set_position(position_.position());
  advance(moment);
}

void CandidateMachine::set_notes(Moment moment, ServiceNotes notes) {
  role_.set_notes(std::move(notes));
  advance(moment);
}

void CandidateMachine::on_report(Moment moment, Report report, Fence followed) {
  if (report == Report::work_ended) return quit(moment);
  if (report == Report::followed || report == Report::following_failed) {
    const std::optional<Order>& order = role_.following().order();
    if (order && followed != Fence{} && followed != order->fence) return;
    if (order)
      position_.on_following(term_id(order->key, order->fence), report == Report::followed);
    if (order && report == Report::followed && role_.state() == RoleState::idle)
      copies_.on_followed();
  }
  if (report == Report::copies_set || report == Report::setting_copies_failed) {
    copies_.on_answer(moment.now, report == Report::copies_set);
  }
  const RoleState before = role_.state();
  const bool is_of_term = before != RoleState::idle && !role_.is_cleaning_up();
  const bool ran_hook = role_.runs_hook();
  role_.on_report(moment.now, report);
  if (report == Report::detached) role_.on_detached(followed);
  if ((ran_hook && !role_.runs_hook()) || report == Report::demoted)
    position_.queries().on_hook_ended();
  if (report == Report::promoted && is_of_term) {
    history_.on_promoted();
    position_.on_promoted();
    copies_.on_promoted();
  }
  if (report == Report::promoted) place_.on_promoted();
  if (report == Report::demoted) history_.on_demoted();
  if (report == Report::demotion_failed && is_of_term) place_.on_demotion_failed();
  if (report == Report::demoted && is_of_term) {
    place_.on_demoted(moment.now, /*had_failed=*/before == RoleState::demotion_failed);
  }
  advance(moment);
}

void CandidateMachine::quit(Moment moment) {
  std::optional<Error> error;
  if (role_.state() == RoleState::idle && !place_.last_term()) {
    error = Error{Errc::cancelled, "the wait for " + context_.config.name + " was cancelled"};
  }
  context_.end(std::move(error));
  place_.on_quit(moment.now);
  advance(moment);
}

void CandidateMachine::on_opened(Moment moment, const Result<Link>& link) {
  session_.on_opened(moment.now, link);
  if (link) {
    place_.on_session_opened(moment.now);
    history_.on_session_changed();
    position_.on_session_opened();
    vacant_since_.reset();
  }
  advance(moment);
}

void CandidateMachine::on_session_lost(Moment moment, const Error& reason) {
  session_.on_lost(moment.now, reason);
  place_.on_session_lost();
  history_.on_session_changed();
  advance(moment);
}

void CandidateMachine::on_turn(Moment moment, const Result<Fence>& turn) {
  place_.on_turn(moment.now, turn);
  advance(moment);
}

void CandidateMachine::on_turn_lost(Moment moment) {
  place_.on_turn_lost();
  advance(moment);
}

void CandidateMachine::on_turn_broken(Moment moment) {
  place_.on_turn_broken();
  advance(moment);
}

void CandidateMachine::on_left(Moment moment, const Result<void>& left) {
  place_.on_left(left);
  advance(moment);
}

void CandidateMachine::on_get(Moment moment, std::uint64_t request,
                              const Result<GetResult>& response) {
  if (const Result<void> read = context_.reader.on_get(moment.now, request, response); !read) {
    context_.on_refused(read.error());
    place_.on_read_refused(moment.now);
  }
  if (const Snapshot* snapshot = context_.reader.snapshot()) session_.on_snapshot(*snapshot);
  advance(moment);
}

void CandidateMachine::on_txn(Moment moment, std::uint64_t request,
                              const Result<TxnResult>& response) {
  // Each part ignores the responses to the other parts' requests.
  session_.on_txn(moment.now, request, response);
  place_.on_txn(moment.now, request, response);
  history_.on_txn(moment.now, request, response);
  pause_.on_txn(moment.now, request, response);
  advance(moment);
}

void CandidateMachine::on_grant(Moment moment, const Result<Grant>& response) {
  pause_.on_grant(moment.now, response);
  advance(moment);
}

void CandidateMachine::on_datagram(Moment moment, std::string_view bytes) {
  if (finished_) return;
  failsafe_.on_datagram(moment, bytes);
  advance(moment);
}

void CandidateMachine::on_watch(Moment moment, machine::WatchId watch, const WatchNotice& notice) {
  if (watch == CandidateSession::kAnnouncementWatch) {
    session_.on_announcement_watch(notice);
  } else {
    const Result<void> taken = context_.reader.on_watch(moment.now, watch, notice);
    if (!taken) context_.on_refused(taken.error());
    if (notice.kind == WatchNotice::Kind::compacted) session_.on_history_lost(notice.error);
  }
  advance(moment);
}

void CandidateMachine::on_timer(Moment moment) {
  context_.reader.on_timer(moment.now);
  advance(moment);
}

std::vector<CandidateAction> CandidateMachine::take_actions() {
  return std::exchange(context_.actions, {});
}

Instant CandidateMachine::timer() const {
  if (finished_) return Instant::max();
  return std::min(context_.timer, context_.reader.timer());
}

}  // namespace conclave::election
