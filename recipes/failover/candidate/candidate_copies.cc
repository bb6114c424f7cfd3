#include "conclave/failover/candidate/candidate_copies.h"

#include <chrono>
#include <iterator>
#include <utility>

#include "conclave/base/check.h"
#include "conclave/base/text/format.h"
#include "conclave/failover/rules/alone.h"

namespace conclave::election {
namespace {

// After --go-alone, the leader waits this long for running replicas to be stopped.
constexpr Duration kDepartureTimeout = std::chrono::minutes(15);
// A replica has caught up if it reaches a position within this time after the leader was there. The
// limit is short, because the leader's writes will wait for that replica from then on.
constexpr Duration kCatchUpTimeMax = std::chrono::seconds(5);
constexpr Duration kPauseAfterFailedOrder = std::chrono::seconds(2);

// A failed health check is ignored while the follow hook runs, as the hook may restart the service.
bool is_failing(const Entry& replica) {
  return replica.follow_fails() || (replica.reason == Reason::unhealthy && !replica.follow_runs());
}

// The leader's service may not accept acknowledgements from every replica that has caught up. If
// --go-alone ended while too few replicas can acknowledge, every write would hang.
bool lacks_acknowledgers(const ServiceNotes& notes, std::int64_t copies) {
  return notes.counts_acknowledgers && notes.acknowledgers + 1 < copies;
}

}  // namespace

bool CandidateCopies::leads() const {
  return role_.state() == CandidateRole::State::leading && !history_.view().pause;
}

void CandidateCopies::load() {
  const auto record = history_.records().find(context_.candidate);
  if (record == history_.records().end()) return;
  facts_ = {.has_unreplicated_writes = has_unreplicated_writes(record->second),
            .may_be_lowered = record->second.alone.may_be_lowered};
}

void CandidateCopies::advance(Instant now) {
  const std::int64_t copies = context_.config.copies;
  wait_text_.clear();
  if (copies == 0 || !history_.has_read()) return;
  if (!std::exchange(has_loaded_, true)) load();
  // The service is still promoted during a pause, and after a crash of the previous process.
  const Term* last = history_.view().last_promoted();
  const bool is_promoted =
      last != nullptr && last->id == history_.own_term() && !history_.is_demoted();
  const bool has_too_few = commits_with_too_few(role_.notes(), copies) ||
                           has_unknown_replica(role_.notes(), std::ssize(history_.records()));
  if (is_promoted && has_too_few) facts_.has_unreplicated_writes = true;
  if (role_.state() != CandidateRole::State::leading) {
    // The service ignores set-copies after its term, and a promotion may reset the setting.
    ordered_for_.reset();
    facts_.confirmed_request = 0;
  }
  // A service that usually reports its number of copies may omit the number if its query fails.
  counts_copies_ = counts_copies_ || role_.notes().copies != 0;
  const bool has_enough =
      !has_too_few && !facts_.may_be_lowered && (role_.notes().copies != 0 || !counts_copies_);
  if (!leads() || (!has_enough && request_ == 0)) goal_.reset();
  const Snapshot* snapshot = context_.reader.snapshot();
  if (!leads() || snapshot == nullptr || !history_.is_current()) return;

  note_request(now, *snapshot);
  if (request_ != 0) {
    facts_.has_unreplicated_writes = facts_.may_be_lowered = true;
    if (goal_ && context_.is_due_else_wake(now, goal_->since + kCatchUpTimeMax)) goal_.reset();
    if (expects_departure(now, *snapshot)) {
      const auto left = std::chrono::ceil<std::chrono::minutes>(expects_departure_until_ - now);
      wait_text_ = formatted("it waits up to {} min for a replica to go down", left.count());
      return;
    }
    if (lacks_acknowledgers(role_.notes(), copies)) {
      wait_text_ = "it waits for a replica that can acknowledge writes";
      return;
    }
    if (!is_goal_reached(now, *snapshot)) return;
  }
  if (snapshot->alone) return delete_request(now, *snapshot);
  if (!facts_.has_unreplicated_writes || !has_enough || !is_goal_reached(now, *snapshot)) return;
  facts_ = {};
  goal_.reset();
  context_.actions.emplace_back(Remark{"the replicas have every acknowledged write again"});
}

void CandidateCopies::note_request(Instant now, const Snapshot& snapshot) {
  const bool is_asked =
      role_.notes().can_set_copies && is_asked_to_go_alone(snapshot, history_.view());
  const std::int64_t request = is_asked ? snapshot.alone_revision : 0;
  if (std::exchange(request_, request) == request) return;
  goal_.reset();
  order_at_ = {};
  expects_departure_until_ = now + kDepartureTimeout;
  staying_.clear();
  for (const Entry* entry : snapshot.running()) {
    if (entry->candidate == context_.candidate || !entry->settings.rank_changes) continue;
    staying_[entry->key] = std::nullopt;
  }
}

// An operator runs --go-alone before rebooting a replica, so that no write has to wait. So keep
// --go-alone in force until the replica has stopped, even though it is caught up.
bool CandidateCopies::expects_departure(Instant now, const Snapshot& snapshot) {
  if (term_id(snapshot.alone.value().key) != history_.own_term()) return false;
  for (auto each = staying_.begin(); each != staying_.end();) {
    const Entry* replica = snapshot.entry_at(each->first);
    std::optional<Instant>& failing_since = each->second;
    const bool fails = replica != nullptr && is_failing(*replica);
    failing_since = fails ? std::optional(failing_since.value_or(now)) : std::nullopt;
    const bool has_left =
        replica == nullptr ||
        (failing_since && context_.is_due_else_wake(now, *failing_since + context_.config.ttl));
    each = has_left ? staying_.erase(each) : std::next(each);
  }
  return std::ssize(staying_) + 1 >= context_.config.copies &&
         !context_.is_due_else_wake(now, expects_departure_until_);
}

// The first call reads the leader's position anew, so the goal covers every write up to that call.
bool CandidateCopies::is_goal_reached(Instant now, const Snapshot& snapshot) {
  if (!goal_) goal_ = Goal{.serial = position_.queries().ask(now), .since = now};
  if (!goal_->position && position_.queries().has_answered(goal_->serial)) {
    goal_->position = position_.position();
  }
  const Rank goal = goal_->position;
  return goal && count_replicas_at(snapshot, history_.view(), *goal) + 1 >= context_.config.copies;
}

// The response is ignored, because a successful deletion shows up in the next snapshot.
void CandidateCopies::delete_request(Instant now, const Snapshot& snapshot) {
  if (!context_.is_due_else_wake(now, delete_at_)) return;
  delete_at_ = now + kPauseAfterRefusal;
  context_.wake_at(delete_at_);
  Txn txn;
  txn.compares = {modified_at(context_.keys.alone, snapshot.alone_revision)};
  txn.success.emplace_back(Delete{.key = context_.keys.alone});
  context_.send(now, std::move(txn));
}

void CandidateCopies::send_order(Instant now, bool is_entry_stored) {
  if (!leads() || !facts_.may_be_lowered || ordered_for_) return;
  if (context_.reader.snapshot() == nullptr || !history_.is_current()) return;
  if (request_ != 0 && (facts_.confirmed_request == request_ || !is_entry_stored)) return;
  if (!role_.notes().can_set_copies) {
    // The set-copies hook has been removed, so rely only on the number that the service reports.
    facts_.may_be_lowered = false;
    return;
  }
  if (!context_.is_due_else_wake(now, order_at_)) return;
  ordered_for_ = request_;
  context_.actions.emplace_back(
      Order{.kind = Order::Kind::set_copies, .copies = request_ != 0 ? 1 : context_.config.copies});
}

void CandidateCopies::on_answer(Instant now, bool succeeded) {
  if (!ordered_for_) return;
  const std::int64_t request = *ordered_for_;
  ordered_for_.reset();
  facts_.confirmed_request = succeeded ? request : 0;
  facts_.failed_request = succeeded ? 0 : request;
  if (!succeeded) {
    order_at_ = now + kPauseAfterFailedOrder;
    return;
  }
  // If a new request has arrived meanwhile, advance() sets this flag again before the next order.
  if (request == 0) facts_.may_be_lowered = false;
  context_.actions.emplace_back(
      Remark{request != 0 ? "going on alone: writes do not wait for a replica, and there is no "
                            "failover unless a replica is known to have every write"
                          : "writes wait for a replica again"});
}

// The previous leader's unreplicated writes now have two copies, counting ours. If --copies asks
// for more, keep marking the writes as unreplicated, so that no replica leads without them.
void CandidateCopies::on_promoted() {
  const Term* before = history_.view().last_promoted(1);
  if (context_.config.copies <= 2 || before == nullptr) return;
  const auto record = history_.records().find(before->candidate);
  if (record != history_.records().end() && has_unreplicated_writes(record->second)) {
    facts_.has_unreplicated_writes = true;
  }
}

void CandidateCopies::add_to(Entry& entry) const {
  entry.supports.unreplicated_writes = entry.copies != 0;
  entry.alone = facts_;
  if (!wait_text_.empty()) entry.wait_text = wait_text_;
  // Make the followers publish every new position, so that we soon see when they have caught up.
  if (facts_.has_unreplicated_writes) entry.supports.pacing = false;
}

void CandidateCopies::check_invariants() const {
  const bool is_lowered = ordered_for_.value_or(0) != 0 || facts_.confirmed_request != 0;
  CONCLAVE_CHECK(!is_lowered || facts_.has_unreplicated_writes,
                 "a leader that commits alone holds its replicas back");
}

}  // namespace conclave::election
