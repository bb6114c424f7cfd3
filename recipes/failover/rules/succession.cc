#include "conclave/failover/rules/succession.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "conclave/failover/rules/eligibility.h"
#include "conclave/failover/rules/histories.h"
#include "conclave/failover/rules/replay.h"

namespace conclave::election {
namespace {

// By default, a store allows at most 128 operations in a transaction.
constexpr std::ptrdiff_t kDisplacedAtOnceMax = 100;

bool is_native(const Place& place) {
  return place.entry.has_value();
}

// Whether `own` would hand over again as soon as it had taken over from `leader`.
bool would_hand_back(const Entry& own, const Entry& leader) {
  return own.is_drained ||
         (own.notes.is_last_resort && own.settings.yields_to_drain && !leader.notes.is_last_resort);
}

Txn while_unchanged(const Keys& keys, const Snapshot& snapshot, const Place& successor) {
  const KeyValue& head = snapshot.queue.front().kv;
  Txn txn;
  txn.compares = {created_at(head.key, head.create_revision),
                  created_at(successor.kv.key, successor.kv.create_revision),
                  modified_at(keys.request, snapshot.request_revision)};
  return txn;
}

}  // namespace

const Place* obstacle_before(const Snapshot& snapshot, std::string_view key) {
  for (const Place& place : snapshot.queue) {
    const bool is_last = place.kv.key == key;
    // Only the keys ahead of the successor are deleted, so the successor itself may be any client.
    if (is_last && &place != snapshot.head()) break;
    if (!is_native(place)) return &place;
    if (is_last) break;
  }
  return nullptr;
}

bool has_followed_last_term(const History& history, const Entry& entry) {
  const Term* last = history.last_promoted();
  if (last != nullptr && is_of_other_history(*last, entry)) return false;
  if (!entry.settings.must_follow || last == nullptr || entry.synced == last->id) return true;
  // If the leader was re-elected without a demotion, a replica that synced before is still in sync.
  for (const Term* term = last; term != history.terms.data(); --term) {
    if (term[-1].why_ended() != TermEnd::re_elected || term[-1].candidate != last->candidate) break;
    if (entry.synced == term[-1].id) return true;
  }
  // The last leader counts as in sync. A term stored by an old release has no candidate id, so its
  // leader is recognized by value and host.
  return last->candidate.empty()
             ? last->leader == entry.process.label && last->host == entry.process.host
             : last->candidate == entry.candidate;
}

bool is_in_sync(const History& history, const Entry& entry) {
  if (has_followed_last_term(history, entry)) return true;
  const Term* last = history.last_promoted();
  if (last->has_ended() || entry.failed == last->id) return false;
  if (entry.synced == last->id) return true;
  const Term* before = history.last_promoted(1);
  return entry.synced == (before != nullptr ? before->id : kBeforeAnyTerm) &&
         (before == nullptr || before->candidate != entry.candidate);
}

Rank likely_position(const History& history, const Entry& entry) {
  if (!entry.follower.keeps_up || !has_followed_last_term(history, entry)) return entry.position;
  return std::max(entry.position, history.leader_position());
}

Ranking Ranking::of(const History& history, const Entry& entry) {
  Rank rank = entry.current_rank();
  if (rank && entry.follower.keeps_up && history.vacant_after() == 0)
    rank = likely_position(history, entry);
  // If a rollout is taking the candidate's host out of service, a fixed priority drops to the
  // lowest. A replication position is kept, because that candidate may have the most data.
  if (entry.is_drained && rank && !entry.settings.rank_changes)
    rank = std::numeric_limits<std::int64_t>::min();
  return {is_in_sync(history, entry), rank, !entry.is_drained && !entry.notes.is_last_resort,
          !entry.follow_runs(), -entry.provenance.replay_lag};
}

const Place* better_than(const Snapshot& snapshot, const History& history,
                         std::optional<Ranking> ranking) {
  const Place* best = nullptr;
  for (std::size_t i = 1; i < snapshot.queue.size() && is_native(snapshot.queue[i]); ++i) {
    const std::optional<Entry>& entry = snapshot.queue[i].entry;
    if (!entry || !can_lead(snapshot, *entry, When::now)) continue;
    if (Ranking::of(history, *entry) <= ranking) continue;
    best = &snapshot.queue[i];
    ranking = Ranking::of(history, *entry);
  }
  return best;
}

const Place* successor_of_step_down(const Snapshot& snapshot, const History& history) {
  Snapshot in_service = snapshot;
  std::erase_if(in_service.queue, [&snapshot](const Place& place) {
    if (!place.entry || snapshot.is_head(place.kv.key)) return false;
    return !can_lead(snapshot, *place.entry, When::ever) || place.entry->is_drained;
  });
  for (Place& place : in_service.queue) {
    if (place.entry) place.entry = ranked_by_replay(*place.entry);
  }
  Snapshot preferred = in_service;
  std::erase_if(preferred.queue, [&](const Place& place) {
    return place.entry && !snapshot.is_head(place.kv.key) &&
           (place.entry->notes.is_last_resort || !is_in_sync(history, *place.entry));
  });
  const Place* best = better_than(preferred, history, kAnyRanking);
  if (best == nullptr) best = better_than(in_service, history, kAnyRanking);
  // A lock cannot be the successor. The hand-over then fails, and names the lock as the obstacle.
  if (best == nullptr && !snapshot.records.empty()) {
    std::erase_if(in_service.queue, [&snapshot](const Place& place) {
      return !snapshot.is_head(place.kv.key) && is_lock(place);
    });
  }
  if (best == nullptr && in_service.queue.size() > 1) best = &in_service.queue[1];
  return best != nullptr ? snapshot.find(best->kv.key) : nullptr;
}

Txn request_txn(const Keys& keys, const Snapshot& snapshot, const Place& successor,
                Signal request) {
  request.key = snapshot.queue.front().kv.key;
  request.to = successor.kv.key;
  Txn txn = while_unchanged(keys, snapshot, successor);
  txn.success.emplace_back(Put{.key = keys.request, .value = request.encode()});
  return txn;
}

Txn giving_txn(const Keys& keys, const Snapshot& snapshot, const Place& successor,
               std::optional<Signal> signal) {
  Txn txn = while_unchanged(keys, snapshot, successor);
  const std::ptrdiff_t between = &successor - snapshot.queue.data() - 1;
  for (std::ptrdiff_t i = 1; i <= std::min(between, kDisplacedAtOnceMax); ++i) {
    txn.success.emplace_back(Delete{.key = snapshot.queue[static_cast<std::size_t>(i)].kv.key});
  }
  if (between > kDisplacedAtOnceMax) return txn;
  txn.success.emplace_back(Delete{.key = snapshot.queue.front().kv.key});
  if (signal) {
    txn.success.emplace_back(Delete{.key = keys.request});
    signal->to = successor.kv.key;
    txn.success.emplace_back(Put{.key = keys.given, .value = signal->given().encode()});
  }
  return txn;
}

std::optional<Signal> Preemption::consider(Instant now, const Snapshot& snapshot,
                                           const std::string& key) {
  ask_at_ = Instant::max();
  const Place* own = snapshot.find(key);
  const Place* leader = snapshot.acting_leader();
  if (own == nullptr || leader == nullptr || own == leader || !own->entry || !leader->entry ||
      !snapshot.ready || leader->entry->reading.is_outdated ||
      would_hand_back(*own->entry, *leader->entry) || own->entry->provenance.replay_lag != 0 ||
      own->entry->reading.is_outdated) {
    higher_since_.reset();
    return std::nullopt;
  }
  if (std::exchange(leader_, leader->kv.key) != leader->kv.key) {
    lower_since_.reset();
    higher_since_.reset();
    was_stable_ = false;
  }
  if (own->entry->rank <= leader->entry->rank) {
    if (!lower_since_) lower_since_ = now;
    higher_since_.reset();
    return std::nullopt;
  }
  if (lower_since_ && now - *lower_since_ >= kStablePeriod) was_stable_ = true;
  lower_since_.reset();
  if (!higher_since_) higher_since_ = now;

  if (barred_ || obstacle_before(snapshot, key) != nullptr) return std::nullopt;
  if (snapshot.ready->by_operator) return std::nullopt;
  if (snapshot.request && snapshot.request->outcome() != RequestOutcome::refused)
    return std::nullopt;
  const bool changing = own->entry->settings.rank_changes || leader->entry->settings.rank_changes;
  const std::int64_t round = (was_stable_ ? 0 : snapshot.ready->round) + (changing ? 1 : 0);
  if (round > kRoundsMax) return std::nullopt;
  const Instant due =
      higher_since_.value() + std::max(penalty_, changing ? patience_ : Duration(0));
  if (now >= due) return Signal{.round = round};
  ask_at_ = due;
  return std::nullopt;
}

void Preemption::on_promoted(Instant now) {
  barred_ = false;
  promoted_at_ = now;
}

void Preemption::on_term_lost(Instant now) {
  if (promoted_at_ && now - *promoted_at_ >= kStablePeriod) penalties_.reset();
  promoted_at_.reset();
  penalty_ = penalties_.next();
}

}  // namespace conclave::election
