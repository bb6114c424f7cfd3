#include "conclave/failover/candidate/candidate_role.h"

#include <utility>

#include "conclave/base/check.h"

namespace conclave::election {
namespace {

// How long a demotion waits for the leader to be removed from the registry.
constexpr Duration kWithdrawalTimeout = std::chrono::milliseconds(500);
// If the leader's function returns at once, this delay keeps it from flooding the store with terms.
constexpr Duration kPauseAfterResigning = std::chrono::seconds(1);

}  // namespace

CandidateRole::CandidateRole(CandidateContext& context)
    : context_(context),
      health_(context.config.initial.healthy ? Health::passing : Health::unchecked),
      rank_(context.config.rank),
      is_changing_(context.config.rank_changes),
      awaits_rank_(context.config.rank_changes),
      leftover_(context.config.initial.inherits_demotion ? Leftover::inherited : Leftover::none),
      preemption_(context.config.patience),
      notes_(context.config.initial.notes) {}

void CandidateRole::set_healthy(bool healthy) {
  // A service that has recovered may have forgotten which leader it follows.
  if (healthy && health_ == Health::failing) following_.forget_leader();
  health_ = healthy ? Health::passing : Health::failing;
}

void CandidateRole::set_rank(Rank rank) {
  if (std::exchange(rank_, rank) != rank) is_changing_ = true;
  awaits_rank_ = false;
}

void CandidateRole::advance(Instant now) {
  if (retries_until_ && context_.is_due_else_wake(now, *retries_until_)) retries_until_.reset();
  if (ranks_last_until_ && context_.is_due_else_wake(now, *ranks_last_until_))
    ranks_last_until_.reset();
}

Reason CandidateRole::reason() const {
  if (leftover_ == Leftover::inherited || state_ == State::demotion_failed) {
    return Reason::demotion_fails;
  }
  if (is_cleaning_up()) return Reason::demotes_leftover;
  if (!is_healthy()) return Reason::unhealthy;
  if (awaits_rank_) return Reason::priority_unknown;
  if (context_.ending && context_.config.is_remembered) return Reason::ending;
  return Reason::none;
}

bool CandidateRole::may_lead() const {
  return is_healthy() && !awaits_rank_ && leftover_ == Leftover::none;
}

bool CandidateRole::runs_hook() const {
  return state_ == State::promoting || state_ == State::demoting ||
         following_.link() == Following::Link::detaching ||
         (following_.runs_hook() && context_.config.has_follow_hook());
}

Entry CandidateRole::entry(Entry entry) const {
  entry.process = context_.config.process;
  entry.fingerprint = context_.config.fingerprint;
  entry.process.label = context_.config.value.substr(0, kLabelBytesMax);
  entry.rank = ranks_last_until_ ? std::nullopt : rank_;
  entry.settings.rank_changes = is_changing_;
  entry.settings.preempts = context_.config.preempts;
  entry.settings.has_no_service = context_.config.has_no_service;
  entry.notes = notes_;
  entry.last_drain = last_drain_;
  entry.settings.yields_to_drain = context_.config.stays();
  const Snapshot* snapshot = context_.reader.snapshot();
  entry.is_drained = snapshot != nullptr && snapshot->drain_of(entry) != nullptr;
  entry.set_reason(reason());
  return entry;
}

void CandidateRole::promote(const std::string& key, Fence fence) {
  const bool continues = state_ == State::leading && context_.config.failsafe;
  CONCLAVE_CHECK(state_ == State::idle || continues,
                 "a service is promoted only after its last demotion has succeeded");
  state_ = State::promoting;
  was_promoted_ = continues || has_guard_order();
  preparation_.forget();
  end_guard();
  following_.on_promotion();
  context_.actions.emplace_back(Order{.kind = Order::Kind::lead,
                                      .key = key,
                                      .value = context_.config.value,
                                      .fence = fence,
                                      .continues = continues});
}

void CandidateRole::prepare(std::int64_t request, const std::string& successor) {
  CONCLAVE_CHECK(state_ == State::leading, "only a service that leads prepares a hand-over");
  if (!preparation_.begin(request)) return;
  context_.actions.emplace_back(Order{.kind = Order::Kind::prepare, .value = successor});
}

void CandidateRole::clean_up(Fence fence) {
  CONCLAVE_CHECK(state_ == State::idle, "a service with a term is demoted by that term's end");
  if (leftover_ == Leftover::inherited) return;
  begin_clean_up();
  end_guard();
  following_.on_demotion();
  context_.actions.emplace_back(Order{.kind = Order::Kind::clean_up,
                                      .reason = stop_reason_,
                                      .value = context_.config.value,
                                      .fence = fence});
}

void CandidateRole::begin_clean_up() {
  state_ = State::demoting;
  stop_reason_ = StopReason::lost;
  leftover_ = Leftover::demoting;
}

void CandidateRole::end_guard() {
  if (has_guard_order()) guard_ = Guard::none;
}

void CandidateRole::guard(const std::string& key, Fence fence, Instant valid_until) {
  CONCLAVE_CHECK(state_ == State::idle, "a service with a term has that term's deadline");
  if (has_guard_order() && guarded_until_ >= valid_until) return;
  if (!has_guard_order()) guard_ = Guard::ordered;
  guarded_until_ = valid_until;
  context_.actions.emplace_back(Order{.kind = Order::Kind::guard,
                                      .key = key,
                                      .value = context_.config.value,
                                      .fence = fence,
                                      .valid_until = valid_until});
}

void CandidateRole::pause() {
  CONCLAVE_CHECK(state_ == State::leading || has_guard_order(), "a pause keeps only a leader");
  state_ = State::idle;
  guard_ = Guard::pausing;
  context_.actions.emplace_back(Order{.kind = Order::Kind::pause});
}

void CandidateRole::demote(Instant now, StopReason reason) {
  CONCLAVE_CHECK(state_ != State::idle, "only a service with a term or a demotion is stopped");
  if (state_ == State::promoting || state_ == State::leading) {
    const bool is_announced = state_ == State::leading && !context_.config.as_leader.key.empty();
    state_ = State::withdrawing;
    stop_reason_ = reason;
    withdraw_by_ = is_announced ? now + kWithdrawalTimeout : now;
    if (reason == StopReason::unhealthy || reason == StopReason::out_of_time) {
      preemption_.on_term_lost(now);
    }
    return;
  }
  if (reason <= stop_reason_) return;
  if (stop_reason_ == StopReason::promotion_failed && reason == StopReason::out_of_time) return;
  stop_reason_ = reason;
  if (state_ != State::withdrawing) order_stop();
}

void CandidateRole::finish_withdrawal(Instant now, bool is_withdrawn) {
  if (state_ != State::withdrawing) return;
  const bool is_urgent = stop_reason_ >= StopReason::out_of_time;
  if (!is_urgent && !is_withdrawn && !context_.is_due_else_wake(now, withdraw_by_)) return;
  state_ = State::demoting;
  order_stop();
}

void CandidateRole::order_stop() {
  context_.actions.emplace_back(Order{.kind = Order::Kind::stop, .reason = stop_reason_});
}

void CandidateRole::on_report(Instant now, Report report) {
  const bool acts = state_ == State::promoting || state_ == State::leading;
  if (is_pausing() && (report == Report::out_of_time || report == Report::demotion_failed)) {
    // The order to pause came too late, and the service has already begun to demote itself.
    begin_clean_up();
    guard_ = Guard::none;
  }
  switch (report) {
    case Report::promoted:
      if (state_ != State::promoting) return;
      state_ = State::leading;
      promotion_backoff_.reset();
      ranks_last_until_.reset();
      return preemption_.on_promoted(now);
    case Report::promotion_failed:
      if (acts) demote(now, StopReason::promotion_failed);
      ranks_last_until_ = now + Preemption::kStablePeriod;
      return preemption_.on_failed_promotion();
    case Report::out_of_time:
      if (acts) demote(now, StopReason::out_of_time);
      return;
    case Report::resigned:
      if (acts) demote(now, StopReason::quit);
      may_campaign_at_ = now + kPauseAfterResigning;
      return;
    case Report::demotion_failed:
      if (state_ == State::idle || state_ == State::demotion_failed) return;
      state_ = State::demotion_failed;
      retries_until_ = now + context_.config.ttl;
      return;
    case Report::demoted:
      leftover_ = Leftover::none;
      retries_until_.reset();
      if (is_pausing()) guard_ = Guard::none;
      if (std::exchange(state_, State::idle) == State::idle) return;
      if (stop_reason_ == StopReason::promotion_failed)
        may_campaign_at_ = now + promotion_backoff_.next();
      return;
    case Report::followed:
      following_.on_succeeded();
      if (state_ != State::idle) following_.stop_serving();
      return;
    case Report::following_failed:
      return following_.on_failed();
    case Report::waiting:
      return following_.on_withdrawal_confirmed();
    case Report::paused:
      if (is_pausing()) guard_ = Guard::none;
      return;
    case Report::guarded:
      if (has_guard_order()) guard_ = Guard::confirmed;
      return;
    case Report::prepared:
    case Report::preparation_failed:
      return preparation_.on_answer(report == Report::prepared);
    case Report::work_ended:
    case Report::detached:
    case Report::detach_failed:
    case Report::copies_set:
    case Report::setting_copies_failed:
      return;
  }
}

const Place* CandidateRole::leader_to_follow(const Snapshot& snapshot, const History& history,
                                             const std::string& own_key) {
  const CandidateConfig& config = context_.config;
  if (!config.follows() || state_ != State::idle) return nullptr;
  const Place* leader = snapshot.acting_leader();
  // Restoring a backup may bring back the key of a leader whose term ended long ago.
  const Term* term = leader != nullptr ? history.find(leader->term()) : nullptr;
  const bool is_void = term != nullptr && (term->has_ended() || term->is_disputed);
  if (config.is_remembered && (history.pause || is_void)) leader = nullptr;
  // Never follow this candidate's own key from an earlier session or an earlier process.
  const bool is_self = leader != nullptr && leader->kv.value == config.value &&
                       (leader->kv.key == own_key ||
                        (leader->entry ? leader->entry->process.host == config.process.host
                                       : !context_.keys.entry_of(leader->kv.key).empty()));
  // If another process of this candidate leads, our service is promoted, and is not a follower.
  if (is_self) following_.stop_serving();
  return is_self ? nullptr : leader;
}

void CandidateRole::detach(Fence ended) {
  CONCLAVE_CHECK(state_ == State::idle, "a leader is demoted, not detached");
  if (!following_.detach(ended)) return;
  context_.actions.emplace_back(Order{.kind = Order::Kind::detach, .fence = ended});
}

void CandidateRole::follow(const Place* leader) {
  if (!context_.config.follows() || state_ != State::idle) return;
  if (leader == nullptr) {
    if (following_.withdraw()) context_.actions.emplace_back(Order{.kind = Order::Kind::wait});
    return;
  }
  const KeyValue& kv = leader->kv;
  const Order order{.kind = Order::Kind::follow,
                    .key = kv.key,
                    .value = kv.value,
                    .fence = {kv.create_revision},
                    .lease = kv.lease,
                    .mod_revision = kv.mod_revision};
  if (following_.begin(order)) context_.actions.emplace_back(order);
}

void CandidateRole::check_invariants() const {
  const bool demotes = state_ == State::demoting || state_ == State::demotion_failed;
  CONCLAVE_CHECK(demotes || (!is_cleaning_up() && !retries_until_),
                 "a demotion ends only by the service's report");
  CONCLAVE_CHECK(state_ == State::idle || !has_guard_order(), "a term has its own deadline");
}

}  // namespace conclave::election
