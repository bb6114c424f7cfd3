// The half of CandidateMachine that steers the service, and makes and answers requests.

#include <utility>

#include "conclave/election/planted_bugs.h"
#include "conclave/election/standing/candidate_machine.h"

namespace conclave::election {
namespace {

// How long a demotion waits for the store to take the leader out of the registry.
constexpr Duration kWithdrawalTimeout = std::chrono::milliseconds(500);
// How long a leader that stops for its own reasons reads whether somebody has asked for the turn.
constexpr Duration kLastLookTimeout = std::chrono::seconds(1);

}  // namespace

void CandidateMachine::set_healthy(Moment moment, bool healthy) {
  // A service that comes back may have forgotten whom it follows.
  if (healthy && was_ill_) {
    followed_.reset();
    is_follower_ = false;
  }
  was_ill_ = !healthy;
  config_.healthy = healthy;
  advance(moment);
}

void CandidateMachine::lead(Moment moment) {
  seat_ = Seat::holding;
  role_ = Role::promoting;
  ready_.since_ms = moment.wall_clock_ms;
  followed_.reset();
  is_follower_ = false;
  config_.deadline = Instant::max();
  config_.only_if_free = false;
  has_come(moment.now, moment.valid_until - config_.stop_margin);
  actions_.emplace_back(
      Order{.kind = Order::Kind::lead, .key = key_, .value = config_.value, .fence = fence_});
}

// Whether a request is pending that can be met.
bool CandidateMachine::is_asked() const {
  const Picture* picture = own_picture();
  const Mark* request = picture != nullptr ? picture->pending_request() : nullptr;
  return request != nullptr && picture->request_revision != dismissed_request_ &&
         request->to != key_ && picture->find(request->to) != nullptr &&
         obstacle_before(*picture, request->to) == nullptr;
}

// The most urgent one.
std::optional<StopReason> CandidateMachine::reason_to_stop(Moment moment) {
  if (seat_ != Seat::holding || went_back_) return StopReason::lost;
  if (!moment.session_valid() || has_come(moment.now, moment.valid_until - config_.stop_margin)) {
    return StopReason::out_of_time;
  }
  if (!config_.healthy && !CONCLAVE_PLANTED(ill_leader_stays)) return StopReason::ill;
  if (ending_) return StopReason::quit;
  if (role_ == Role::leading && is_asked()) return StopReason::hand_over;
  return std::nullopt;
}

void CandidateMachine::steer_role(Moment moment) {
  if (role_ == Role::idle) return;
  const std::optional<StopReason> reason = reason_to_stop(moment);
  if (!reason) return;
  if (role_ == Role::promoting || role_ == Role::leading) return begin_stop(moment.now, *reason);
  // A candidate that has given its key up has not lost it.
  if (*reason <= reason_ || (role_ == Role::failing && seat_ != Seat::holding)) return;
  if (reason_ == StopReason::promotion_failed && *reason == StopReason::out_of_time) return;
  reason_ = *reason;
  if (role_ != Role::withdrawing) {
    actions_.emplace_back(Order{.kind = Order::Kind::stop, .reason = reason_});
  }
}

void CandidateMachine::begin_stop(Instant now, StopReason reason) {
  const bool is_announced = role_ == Role::leading && !config_.as_leader.key.empty() &&
                            !CONCLAVE_PLANTED(demotes_announced);
  role_ = Role::withdrawing;
  reason_ = reason;
  withdraw_by_ = is_announced ? now + kWithdrawalTimeout : now;
  if (reason == StopReason::ill || reason == StopReason::out_of_time) {
    preemption_.on_broken_term(now);
  }
}

void CandidateMachine::finish_withdrawal(Instant now) {
  if (role_ != Role::withdrawing) return;
  const bool is_urgent = reason_ >= StopReason::out_of_time;
  if (!is_urgent && writer_ && !writer_->is_hidden() && !has_come(now, withdraw_by_)) return;
  role_ = Role::stopping;
  actions_.emplace_back(Order{.kind = Order::Kind::stop, .reason = reason_});
}

void CandidateMachine::on_report(Moment moment, Report report) {
  const Instant now = moment.now;
  const bool acts = role_ == Role::promoting || role_ == Role::leading;
  switch (report) {
    case Report::promoted:
      if (role_ != Role::promoting) break;
      role_ = Role::leading;
      rests_.reset();
      demerit_until_.reset();
      preemption_.on_promoted(now);
      break;
    case Report::promotion_failed:
      if (acts) begin_stop(now, StopReason::promotion_failed);
      demerit_until_ = now + Preemption::kCalm;
      preemption_.on_failed_promotion();
      break;
    case Report::out_of_time:
      if (acts) begin_stop(now, StopReason::out_of_time);
      break;
    case Report::work_ended:
      return quit(moment);
    case Report::demotion_failed:
      if (role_ == Role::idle) break;
      role_ = Role::failing;
      last_term_ = reason_;
      if (reason_ == StopReason::hand_over && CONCLAVE_PLANTED(hands_over_undemoted)) {
        seat_ = Seat::giving;
      }
      break;
    case Report::demoted:
      config_.inherits_demotion = false;
      if (role_ != Role::idle) on_demoted(now);
      break;
    case Report::followed:
    case Report::following_failed:
      is_follower_ = report == Report::followed && role_ == Role::idle;
      break;
  }
  advance(moment);
}

void CandidateMachine::on_demoted(Instant now) {
  const bool had_failed = std::exchange(role_, Role::idle) == Role::failing;
  last_term_ = reason_;
  if (had_failed && seat_ == Seat::holding && reason_ == StopReason::hand_over) {
    seat_ = Seat::deciding;
    resumes_ = true;
    last_term_.reset();
    return;
  }
  if (reason_ == StopReason::promotion_failed) enter_at_ = now + rests_.next();
  if (!config_.stays) end(std::nullopt);
  if (seat_ != Seat::holding) return;
  if (reason_ != StopReason::hand_over && !is_asked()) return leave();
  if (reason_ == StopReason::quit) last_term_ = StopReason::hand_over;
  seat_ = Seat::giving;
  passes_ = false;
  give_by_ = reason_ == StopReason::hand_over ? Instant::max() : now + kLastLookTimeout;
  reader_.refresh(now);
}

// Tells the asker why nothing comes of a request, and clears away those to earlier leaders.
void CandidateMachine::answer_request(Instant now) {
  const Picture* picture = own_picture();
  if (picture == nullptr || seat_ != Seat::holding || picture->request_revision == 0) return;
  const Mark* request = picture->pending_request();
  if (request != nullptr && role_ == Role::failing) dismissed_request_ = picture->request_revision;
  const bool is_dismissed = picture->request_revision == dismissed_request_;
  const bool is_due =
      !picture->request ||
      (request != nullptr && (is_dismissed || (role_ == Role::leading && !is_asked())));
  if (!is_due || !may_send(now)) return;
  Txn txn;
  txn.compares = {created_at(key_, fence_.revision),
                  modified_at(keys_.request, picture->request_revision)};
  if (request == nullptr || is_full_) {
    txn.success.emplace_back(Delete{.key = keys_.request});
  } else {
    Mark answer = *request;
    answer.outcome = is_dismissed ? kRequestCancelled : kRequestRefused;
    txn.success.emplace_back(Put{.key = keys_.request, .value = answer.encode()});
  }
  send(now, std::move(txn));
}

void CandidateMachine::follow() {
  const Picture* picture = reader_.picture();
  if (!config_.follows || picture == nullptr || role_ != Role::idle || ending_) return;
  if (went_back_) return;
  const Place* leader = picture->acting_leader();
  // The key of its own last session, or of the process that ran here before it, is no leader.
  const bool is_self = leader != nullptr && leader->kv.value == config_.value &&
                       (leader->kv.key == key_ ||
                        (leader->entry ? leader->entry->process.host == config_.process.host
                                       : !keys_.entry_of(leader->kv.key).empty()));
  // If it was started twice, the other process has promoted its service.
  if (is_self) is_follower_ = false;
  if (leader == nullptr || is_self) {
    if (std::exchange(followed_, std::nullopt)) actions_.emplace_back(Order{});
    return;
  }
  const KeyValue& kv = leader->kv;
  // A client that campaigns again in the same session has the same key, and a new fence.
  if (followed_ && followed_->key == kv.key && followed_->value == kv.value &&
      followed_->fence.revision == kv.create_revision) {
    return;
  }
  const Order order{.kind = Order::Kind::follow,
                    .key = kv.key,
                    .value = kv.value,
                    .fence = {kv.create_revision},
                    .lease = kv.lease,
                    .mod_revision = kv.mod_revision};
  followed_ = order;
  actions_.emplace_back(order);
}

void CandidateMachine::preempt(Instant now) {
  const Picture* picture = reader_.picture();
  if (!config_.preempts || picture == nullptr) return;
  const std::optional<Mark> request =
      preemption_.consider(now, *picture, seat_ == Seat::waiting ? key_ : std::string());
  has_come(now, preemption_.timer());
  if (request && may_send(now)) {
    send(now, request_txn(keys_, *picture, *picture->find(key_), *request));
  }
}

Shown CandidateMachine::shown() const {
  const bool leads = role_ == Role::leading ||
                     (role_ == Role::promoting && CONCLAVE_PLANTED(announces_unpromoted));
  if (leads && seat_ == Seat::holding) {
    return {.role = Shown::Role::leader, .key = key_, .fence = fence_, .ready = ready_.encode()};
  }
  const bool serves = role_ == Role::idle && is_follower_ && is_fit();
  if (serves && !config_.as_follower.key.empty()) return {.role = Shown::Role::follower};
  return {};
}

}  // namespace conclave::election
