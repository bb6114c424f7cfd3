#include "conclave/failover/candidate/candidate_pause.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "conclave/base/check.h"
#include "conclave/base/digest.h"
#include "conclave/election/leader_state.h"
#include "conclave/failover/rules/eligibility.h"

namespace conclave::election {
namespace {

constexpr Duration kPauseTtl = std::chrono::hours(24 * 365 * 10);
// How long --resume waits for the health check to notice that the service has recovered.
constexpr Duration kRecoveryTime = std::chrono::seconds(5);
// How often the deadline of the service's watchdog is moved to match the lease. A timer is needed
// because the session does not report when it renews the lease.
constexpr Duration kGuardInterval = std::chrono::milliseconds(100);

}  // namespace

std::string CandidatePause::kept_key() const {
  const History& view = history_.view();
  const Term* term = view.paused_term();
  // The term is not ours if its leader runs on another host and only shares our candidate id.
  const bool is_own =
      term != nullptr && term->id == history_.own_term() && term->id != disowned_term_;
  return view.pause && is_own ? view.pause->key : "";
}

void CandidatePause::advance(session::Moment moment, bool is_active) {
  if (!context_.config.is_remembered) return;
  update_guard(moment, advance_pause(moment, is_active));
}

void CandidatePause::update_guard(session::Moment moment, bool needs_guard) {
  if (!needs_guard && !role_.has_guard_order()) return;
  if (!needs_guard && !take_back_) return role_.pause();
  context_.wake_at(moment.now + kGuardInterval);
  const Term* term = history_.view().find(history_.own_term());
  if (term == nullptr || !moment.session_valid()) return;
  role_.guard(kept_key(), term->fence, moment.valid_until);
}

CandidatePause::Phase CandidatePause::phase(const Snapshot& snapshot, const Pause& pause,
                                            bool is_active) const {
  const bool leads = role_.state() == CandidateRole::State::leading &&
                     place_.state() == CandidatePlace::State::holding;
  if (leads && context_.config.service.may_pause && snapshot.is_head(place_.key())) {
    const bool names_it = pause.key == place_.key();
    if (names_it && snapshot.queue.front().kv.lease == pause.lease) return Phase::confirmed;
    const bool confirms = !pause.resuming && (pause.key.empty() || names_it);
    return confirms && session_.is_written() ? Phase::confirming : Phase::bystander;
  }
  if (kept_key().empty() || !role_.has_stopped() || role_.is_pausing() || !is_active ||
      !session_.is_connected()) {
    return Phase::bystander;
  }
  const bool is_lost = snapshot.is_head(pause.key)
                           ? pause.lease == 0 || (!snapshot.ready && !pause.resuming)
                           : pause.lease == 0 && snapshot.queue.empty();
  if (is_lost) return Phase::key_lost;
  if (pause.resuming) return Phase::resuming;
  const Place* other = pause.lease == 0 ? snapshot.acting_leader() : nullptr;
  const Term* term = other != nullptr ? history_.view().find(other->term()) : nullptr;
  const bool is_foreign = term != nullptr && term->candidate.empty() && !term->has_ended();
  return is_foreign ? Phase::displaced : Phase::kept;
}

bool CandidatePause::advance_pause(session::Moment moment, bool is_active) {
  const Instant now = moment.now;
  // Our --resume transaction may have moved the leader's key to this session's lease, which can
  // expire. So if the service cannot continue as the leader, demote it at once.
  if (take_back_ && history_.owes_demotion()) {
    const bool is_in_time =
        session_.link().lease == take_back_->lease && !context_.is_out_of_time(moment);
    if (!is_in_time || !is_active || !role_.may_lead() || position_.is_behind()) clean_up();
  }
  const Snapshot* snapshot = context_.reader.snapshot();
  if (snapshot == nullptr || !history_.is_current()) return false;
  const std::optional<Pause> pause = history_.view().pause;
  if (std::exchange(was_paused_, pause.has_value()) != pause.has_value()) {
    context_.actions.emplace_back(
        Remark{pause ? "the election is paused" : "the election is resumed"});
  }
  if (!pause || !pause->resuming) resuming_since_.reset();
  const bool is_taken_back = take_back(*snapshot);
  if (!pause) {
    is_taken_back ? revoke_long_lease(now) : after_pause(now, *snapshot);
    return false;
  }
  if (!is_taken_back) forget_failed_take_back(*snapshot);

  const Phase present = phase(*snapshot, *pause, is_active);
  // The ten-year lease kept the leader's keys while failover was paused. If that leader's term has
  // ended, revoke the lease, so that the registry stops listing it.
  if (present >= Phase::kept && history_.view().paused_term()->has_ended()) revoke_long_lease(now);
  switch (present) {
    case Phase::bystander:
    case Phase::kept:
      break;
    case Phase::confirming:
      move_to_long_lease(now, *snapshot, {pause->since_ms, place_.key(), pause->lease});
      break;
    case Phase::confirmed:
      role_.pause();
      place_.on_paused();
      history_.on_paused();
      take_back_.reset();
      break;
    case Phase::key_lost:
      move_to_long_lease(now, *snapshot, *pause);
      break;
    case Phase::displaced:
      yield(now, *snapshot, *pause);
      break;
    case Phase::resuming:
      return resume(now, *snapshot, *pause);
  }
  return false;
}

// Stops waiting for our --resume transaction if the election's history key has changed since we
// sent the transaction, because the transaction can then no longer succeed.
void CandidatePause::forget_failed_take_back(const Snapshot& snapshot) {
  if (take_back_ && snapshot.history_revision != take_back_->history_revision) take_back_.reset();
}

// Demotes the service that stayed promoted while failover was paused, because another client has
// been elected in a wiped store.
void CandidatePause::yield(Instant now, const Snapshot& snapshot, const Pause& pause) {
  clean_up();
  if (!role_.has_stopped() || !may_send(now)) return;
  request_ = context_.send(now, replacing(snapshot, Pause{.since_ms = pause.since_ms}));
}

// Moves the leader's keys to a lease of ten years, so that they cannot expire during the pause.
void CandidatePause::move_to_long_lease(Instant now, const Snapshot& snapshot, const Pause& pause) {
  if (!may_send(now)) return;
  // Use a new lease id for every --pause, so that a delayed revocation cannot affect a later pause.
  const std::uint64_t digest = digest_of(pause.key + std::to_string(pause.since_ms));
  const auto lease = static_cast<LeaseId>(digest >> 1 | 1);
  if (std::exchange(long_lease_, lease) != lease) grant_ = LongLease::unknown;
  if (std::exchange(grant_, LongLease::unknown) != LongLease::granted) {
    grant_ = LongLease::requested;
    context_.actions.emplace_back(
        machine::SendGrant{lease, kPauseTtl, now + machine::kRequestTimeout});
    return;
  }
  Pause kept = pause;
  kept.lease = lease;
  Txn txn = replacing(snapshot, kept);
  const Place* own = snapshot.find(pause.key);
  txn.compares.push_back(created_at(pause.key, own != nullptr ? own->kv.create_revision : 0));
  add_leaders_keys(txn, pause.key, lease);
  const Signal ready =
      snapshot.ready.value_or(Signal{.key = pause.key, .since_ms = pause.since_ms});
  txn.success.emplace_back(
      Put{.key = context_.keys.ready, .value = ready.encode(), .lease = lease});
  request_ = context_.send(now, std::move(txn));
}

bool CandidatePause::resume(Instant now, const Snapshot& snapshot, const Pause& pause) {
  const CandidateConfig& config = context_.config;
  if (!resuming_since_) resuming_since_ = now;
  if (pause.lease != 0) long_lease_ = pause.lease;
  const bool has_key = snapshot.is_head(pause.key);
  const bool may_recover = has_key && can_lead(snapshot, position_.entry(), When::ever);
  // While failover was paused, the service might have restarted without its data, or another
  // service might have accepted writes.
  const bool lacks_data = position_.lacks_data();
  const bool is_read =
      config.max_lag ? position_.final_position().has_value() : position_.is_read_after_own_term();
  const bool has_data = is_read && !lacks_data;
  const bool takes_back = may_recover && role_.may_lead() && has_data;
  // If an operator has restored a backup into this leader's service, a failover would overwrite the
  // restored data. So stay paused. The --resume command sees this in our status, and gives up.
  if (pause.spares_restore && position_.is_restored()) return false;
  if (!takes_back) {
    const bool may_be_restored = position_.has_own_history() && !is_read;
    const Duration timeout = (role_.is_unhealthy() || lacks_data) && !may_be_restored
                                 ? std::min(kRecoveryTime, config.ttl)
                                 : config.ttl;
    if (may_recover && !context_.is_due_else_wake(now, resuming_since_.value() + timeout))
      return false;
    clean_up();
    if (!role_.has_stopped()) return false;
  }
  const bool needs_guard = takes_back && config.service.has_guardian && config.service.cleans_up &&
                           history_.owes_demotion() && role_.state() == CandidateRole::State::idle;
  if ((needs_guard && !role_.is_guarded()) || !may_send(now)) return needs_guard;
  Txn txn = replacing(snapshot, std::nullopt);
  if (has_key) txn.success.emplace_back(Delete{.key = context_.keys.ready});
  // A request for a hand-over may have arrived just after the pause began.
  txn.success.emplace_back(Delete{.key = context_.keys.request});
  if (takes_back) {
    take_back_ = TakeBack{.lease = session_.link().lease,
                          .history_revision = snapshot.history_revision,
                          .key = pause.key};
    txn.compares.push_back(created_at(pause.key, snapshot.queue.front().kv.create_revision));
    add_leaders_keys(txn, pause.key, session_.link().lease);
  } else {
    txn.success.emplace_back(Delete{.key = pause.key});
  }
  request_ = context_.send(now, std::move(txn));
  return needs_guard;
}

// After --resume, our key moves from the pause's long lease back to the session's lease. This
// function then resumes our term. Returns true if the term resumes, or if we are already in the
// queue.
bool CandidatePause::take_back(const Snapshot& snapshot) {
  if (!take_back_ || snapshot.queue.empty()) return false;
  const Place& head = snapshot.queue.front();
  if (head.term() != history_.own_term() || head.kv.lease != take_back_->lease ||
      take_back_->lease != session_.link().lease || !session_.may_enqueue()) {
    return false;
  }
  if (place_.state() != CandidatePlace::State::out) return true;
  if (std::exchange(take_back_->has_entered, true)) return false;
  place_.take_back(head.kv.key, {head.kv.create_revision});
  return true;
}

void CandidatePause::after_pause(Instant now, const Snapshot& snapshot) {
  revoke_long_lease(now);
  if (!history_.owes_demotion()) return;
  const Place* head = snapshot.head();
  const bool is_of_candidate =
      head != nullptr && (head->term() == history_.own_term() ||
                          (head->entry && head->entry->candidate == context_.candidate));
  if (is_of_candidate && head->kv.lease != session_.link().lease &&
      !(take_back_ && head->kv.lease == take_back_->lease)) {
    forget_failed_take_back(snapshot);
    if (!head->entry) return;
    other_entry_ = head->entry->key;
    return clean_up_if_absent(*head->entry);
  }
  // The candidate may have been started twice. If the other process is alive and has stepped down,
  // leave the demotion to that process, unless demoting the service twice is known to be harmless.
  const bool lives = snapshot.entry_at(other_entry_) != nullptr;
  const Term* last = history_.view().last_of(context_.candidate);
  if (lives && last != nullptr && last->why_ended() != TermEnd::lost &&
      !context_.config.service.insists_on_clean_up) {
    return history_.waive_demotion();
  }
  clean_up();
}

// Another process with our candidate id leads. If it is not running on this host, demote the local
// service. Check only once per term: if that process dies later, its watchdog demotes the service.
void CandidatePause::clean_up_if_absent(const Entry& holder) {
  const TermId term = history_.own_term();
  if (std::exchange(examined_term_, term) == term) return;
  const CandidateConfig& config = context_.config;
  const std::int64_t pid = holder.process.pid;
  const bool is_absent = config.is_absent_here
                             ? config.is_absent_here(pid)
                             : config.is_gone && config.is_gone(holder.runs_on, pid);
  if (!is_absent) return;
  disowned_term_ = term;
  clean_up();
}

void CandidatePause::revoke_long_lease(Instant now) {
  if (long_lease_ != 0 && grant_ != LongLease::requested)
    context_.revoke(now, std::exchange(long_lease_, 0));
}

void CandidatePause::clean_up() {
  if (!history_.owes_demotion() || role_.state() != CandidateRole::State::idle) return;
  const Term* term = history_.view().find(history_.own_term());
  if (context_.config.service.cleans_up) role_.clean_up(term != nullptr ? term->fence : Fence{});
}

Txn CandidatePause::replacing(const Snapshot& snapshot, std::optional<Pause> pause) const {
  History history = history_.view();
  history.pause = std::move(pause);
  Txn txn;
  txn.compares = {modified_at(context_.keys.history, snapshot.history_revision)};
  txn.success.emplace_back(history.put(context_.keys.history));
  return txn;
}

void CandidatePause::add_leaders_keys(Txn& txn, const std::string& key, LeaseId lease) const {
  const CandidateConfig& config = context_.config;
  txn.success.emplace_back(Put{.key = key, .value = config.value, .lease = lease});
  const std::string state = state_key(config.name);
  txn.success.emplace_back(
      Txn{.compares = {exists(state)},
          .success = {Put{.key = state, .lease = lease, .ignore_value = true}}});
  if (config.as_leader.key.empty()) return;
  txn.success.emplace_back(
      Put{.key = config.as_leader.key, .value = config.as_leader.value, .lease = lease});
}

bool CandidatePause::may_send(Instant now) {
  return request_ == 0 && grant_ != LongLease::requested && history_.is_stored() &&
         context_.is_due_else_wake(now, send_at_);
}

void CandidatePause::on_grant(Instant now, const Result<Grant>& response) {
  const bool is_granted = response || machine::is_lease_taken(response.error());
  grant_ = is_granted ? LongLease::granted : LongLease::unknown;
  if (!is_granted) back_off(now, response.error());
}

void CandidatePause::back_off(Instant now, const Error& error) {
  send_at_ = now + lasting_refusal_.pause(now, error, backoff_.next());
  if (!machine::is_transient(error.code)) context_.warn(error);
}

// The election is read again after any outcome, and the new snapshot decides the next step.
void CandidatePause::on_txn(Instant now, std::uint64_t request, const Result<TxnResult>& response) {
  if (request != request_) return;
  request_ = 0;
  response ? backoff_.reset() : back_off(now, response.error());
  context_.reader.refresh(now);
}

void CandidatePause::check_invariants() const {
  const ServiceConfig& service = context_.config.service;
  const bool is_exposed = take_back_ && history_.owes_demotion() && service.has_guardian &&
                          service.cleans_up && role_.state() == CandidateRole::State::idle;
  CONCLAVE_CHECK(!is_exposed || role_.has_guard_order(),
                 "the watchdog has a deadline before the key leaves the pause's lease");
}

}  // namespace conclave::election
