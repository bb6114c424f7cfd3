#include "conclave/election/standing/candidate_role.h"

#include <utility>

#include "conclave/election/planted_bugs.h"

namespace conclave::election {
namespace {

// How long a demotion waits for the store to take the leader out of the registry.
constexpr Duration kWithdrawalTimeout = std::chrono::milliseconds(500);

}  // namespace

CandidateRole::CandidateRole(CandidateContext& context)
    : context_(context),
      health_(context.config.healthy ? Health::passing : Health::unchecked),
      rank_(context.config.rank),
      is_changing_(context.config.changing),
      awaits_rank_(context.config.changing),
      inherits_demotion_(context.config.inherits_demotion),
      preemption_(context.config.patience) {}

void CandidateRole::set_healthy(bool healthy) {
  // A service that comes back may have forgotten whom it follows.
  if (healthy && health_ == Health::failing) forget_leader();
  health_ = healthy ? Health::passing : Health::failing;
}

void CandidateRole::set_rank(Rank rank) {
  if (std::exchange(rank_, rank) != rank) is_changing_ = true;
  awaits_rank_ = false;
}

void CandidateRole::lift_penalty_if_due(Instant now) {
  if (ranks_last_until_ && context_.is_due(now, *ranks_last_until_)) ranks_last_until_.reset();
}

bool CandidateRole::may_lead() const {
  const bool inherits = inherits_demotion_ && !CONCLAVE_PLANTED(ignores_inherited_demotion);
  return is_healthy() && !awaits_rank_ && !inherits && !is_cleaning_up_;
}

bool CandidateRole::runs_hook() const {
  return state_ == State::promoting || state_ == State::demoting ||
         (runs_follow_hook_ && context_.config.has_follow_hook);
}

Entry CandidateRole::entry(Entry entry) const {
  entry.process = context_.config.process;
  entry.process.label = context_.config.value.substr(0, kLabelBytesMax);
  entry.rank = ranks_last_until_ ? std::nullopt : rank_;
  entry.changing = is_changing_;
  entry.preempts = context_.config.preempts;
  if (state_ == State::demotion_failed || inherits_demotion_) {
    entry.hindrance = "its demotion fails";
  } else if (is_cleaning_up_) {
    entry.hindrance = "it finishes an earlier demotion";
  } else if (!is_healthy()) {
    entry.hindrance = "not healthy";
  } else if (awaits_rank_) {
    entry.hindrance = "its priority is not known yet";
  } else if (context_.ending && context_.config.remembers) {
    entry.hindrance = "it is ending";
  }
  return entry;
}

void CandidateRole::promote(const std::string& key, Fence fence) {
  state_ = State::promoting;
  guarded_until_.reset();
  is_busy_following_ = runs_follow_hook_ = false;
  forget_leader();
  context_.actions.emplace_back(
      Order{.kind = Order::Kind::lead, .key = key, .value = context_.config.value, .fence = fence});
}

void CandidateRole::clean_up(Fence fence) {
  // The service is at that demotion already.
  if (inherits_demotion_) return;
  state_ = State::demoting;
  stop_reason_ = StopReason::lost;
  is_cleaning_up_ = true;
  runs_follow_hook_ = false;
  guarded_until_.reset();
  forget_leader();
  context_.actions.emplace_back(Order{.kind = Order::Kind::clean_up,
                                      .reason = stop_reason_,
                                      .value = context_.config.value,
                                      .fence = fence,
                                      .insists = context_.config.insists_on_clean_up});
}

void CandidateRole::guard(const std::string& key, Fence fence, Instant valid_until) {
  if (guarded_until_ >= valid_until) return;
  if (!std::exchange(guarded_until_, valid_until)) has_confirmed_guard_ = false;
  context_.actions.emplace_back(Order{.kind = Order::Kind::guard,
                                      .key = key,
                                      .value = context_.config.value,
                                      .fence = fence,
                                      .valid_until = valid_until});
}

void CandidateRole::let_go() {
  state_ = State::idle;
  is_letting_go_ = true;
  guarded_until_.reset();
  context_.actions.emplace_back(Order{.kind = Order::Kind::let_go});
}

void CandidateRole::demote(Instant now, StopReason reason) {
  if (state_ == State::promoting || state_ == State::leading) {
    const bool is_announced = state_ == State::leading && !context_.config.as_leader.key.empty() &&
                              !CONCLAVE_PLANTED(demotes_announced);
    state_ = State::withdrawing;
    stop_reason_ = reason;
    withdraw_by_ = is_announced ? now + kWithdrawalTimeout : now;
    if (reason == StopReason::unhealthy || reason == StopReason::out_of_time) {
      preemption_.on_broken_term(now);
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
  if (!is_urgent && !is_withdrawn && !context_.is_due(now, withdraw_by_)) return;
  state_ = State::demoting;
  order_stop();
}

void CandidateRole::order_stop() {
  context_.actions.emplace_back(Order{.kind = Order::Kind::stop, .reason = stop_reason_});
}

void CandidateRole::on_report(Instant now, Report report) {
  const bool acts = state_ == State::promoting || state_ == State::leading;
  if (is_letting_go_ && (report == Report::out_of_time || report == Report::demotion_failed)) {
    // The order has come too late, and the service is demoting itself.
    state_ = State::demoting;
    stop_reason_ = StopReason::lost;
    is_cleaning_up_ = true;
    is_letting_go_ = false;
  }
  switch (report) {
    case Report::promoted:
      if (state_ != State::promoting) return;
      state_ = State::leading;
      rests_.reset();
      ranks_last_until_.reset();
      return preemption_.on_promoted(now);
    case Report::promotion_failed:
      if (acts) demote(now, StopReason::promotion_failed);
      ranks_last_until_ = now + Preemption::kCalm;
      return preemption_.on_failed_promotion();
    case Report::out_of_time:
      if (acts) demote(now, StopReason::out_of_time);
      return;
    case Report::demotion_failed:
      if (state_ != State::idle) state_ = State::demotion_failed;
      return;
    case Report::demoted:
    case Report::demotion_given_up:
      inherits_demotion_ = is_cleaning_up_ = is_letting_go_ = false;
      if (std::exchange(state_, State::idle) == State::idle) return;
      if (stop_reason_ == StopReason::promotion_failed) rests_until_ = now + rests_.next();
      return;
    case Report::followed:
    case Report::following_failed:
      has_followed_ = report == Report::followed && state_ == State::idle;
      is_busy_following_ = report != Report::followed;
      if (report == Report::followed && follow_order_) runs_follow_hook_ = false;
      return;
    case Report::waiting:
      if (--unanswered_waits_ == 0 && !follow_order_) runs_follow_hook_ = false;
      return;
    case Report::let_go:
      is_letting_go_ = false;
      return;
    case Report::guarded:
      has_confirmed_guard_ = true;
      return;
    case Report::work_ended:
      return;
  }
}

void CandidateRole::forget_leader() {
  follow_order_.reset();
  has_followed_ = false;
}

void CandidateRole::follow(const Snapshot& snapshot, const Memory& memory,
                           const std::string& own_key) {
  const CandidateConfig& config = context_.config;
  if (!config.follows || state_ != State::idle) return;
  const Place* leader = snapshot.acting_leader();
  // A backup may bring back the key of a leader whose term is long over.
  const Term* term = leader != nullptr ? memory.find(leader->term()) : nullptr;
  const bool is_void = term != nullptr && (term->has_ended() || term->is_disputed);
  if (config.remembers && (memory.pause || is_void)) leader = nullptr;
  // The key of its own last session, or of the process that ran here before it, is no leader.
  const bool is_self = leader != nullptr && leader->kv.value == config.value &&
                       (leader->kv.key == own_key ||
                        (leader->entry ? leader->entry->process.host == config.process.host
                                       : !context_.keys.entry_of(leader->kv.key).empty()));
  // If it was started twice, the other process has promoted its service.
  if (is_self) has_followed_ = false;
  if (leader == nullptr || is_self) {
    if (std::exchange(follow_order_, std::nullopt) ||
        (runs_follow_hook_ && unanswered_waits_ == 0)) {
      ++unanswered_waits_;
      context_.actions.emplace_back(Order{.kind = Order::Kind::wait});
    }
    return;
  }
  const KeyValue& kv = leader->kv;
  // A client that campaigns again in the same session has the same key, and a new fence.
  if (follow_order_ && follow_order_->key == kv.key && follow_order_->value == kv.value &&
      follow_order_->fence.revision == kv.create_revision) {
    return;
  }
  is_busy_following_ = runs_follow_hook_ = true;
  context_.actions.emplace_back(follow_order_.emplace(Order{.kind = Order::Kind::follow,
                                                            .key = kv.key,
                                                            .value = kv.value,
                                                            .fence = {kv.create_revision},
                                                            .lease = kv.lease,
                                                            .mod_revision = kv.mod_revision}));
}

}  // namespace conclave::election
