#include "conclave/failover/rules/drain.h"

#include <tuple>

#include "conclave/failover/rules/alone.h"
#include "conclave/failover/rules/eligibility.h"
#include "conclave/failover/rules/followers.h"
#include "conclave/failover/rules/replay.h"
#include "conclave/failover/rules/succession.h"

namespace conclave::election {
namespace {

using DrainKind = DrainVerdict::Kind;

// Check more strictly than for a manual hand-over, because no operator is there to see a warning.
bool can_take_over(const History& history, const Entry& leader, const Entry& entry) {
  return !entry.is_drained && entry.current_rank() && has_followed_last_term(history, entry) &&
         !entry.follow_runs() && (!leader.max_lag || entry.settings.rank_changes);
}

// Prefers the candidate that a rollout has drained most recently, because that host is already
// upgraded and need not hand over again. Among replicas that have caught up, this preference
// outweighs differences in position. It does not outweigh a priority.
const Place* successor_for_drain(const Snapshot& snapshot, const History& history,
                                 const Entry& leader) {
  const auto merit = [&](const Entry& entry) {
    const bool has_caught_up = entry.settings.rank_changes && entry.provenance.replay_lag == 0 &&
                               likely_position(history, entry) >= history.leader_position();
    return std::tuple(!entry.notes.is_last_resort, has_caught_up ? entry.last_drain : 0,
                      Ranking::of(history, ranked_by_replay(entry)), entry.last_drain);
  };
  const Place* best = nullptr;
  for (std::size_t i = 1; i < snapshot.queue.size() && snapshot.queue[i].entry; ++i) {
    const Entry& entry = snapshot.queue[i].entry.value();
    if (!can_lead(snapshot, entry, When::now) || !can_take_over(history, leader, entry)) continue;
    if (best == nullptr || merit(entry) > merit(best->entry.value())) best = &snapshot.queue[i];
  }
  return best;
}

// Whether the candidate will become able to take over without an operator's help.
bool is_getting_ready(const Snapshot& snapshot, const History& history, const Entry& entry) {
  if (entry.is_drained || entry.follow_fails() || !can_lead(snapshot, entry, When::ever))
    return false;
  if (entry.follow_runs() || entry.in_first_ttl || entry.reason == Reason::behind) return true;
  if (!can_lead(snapshot, entry, When::if_forced)) return false;
  const bool is_entering = entry.reason == Reason::none && snapshot.place_of(entry.key) == nullptr;
  return is_entering || entry.reading.is_outdated || !has_followed_last_term(history, entry);
}

std::string why_cancelled(const Signal& request) {
  if (request.refusal == kSlowReplayRefusal) return request.refusal;
  if (request.refusal.starts_with(kFewFollowersRefusal)) return request.refusal;
  if (!request.refusal.empty()) return "before-hand-over has failed: " + request.refusal;
  if (request.outcome() == RequestOutcome::behind) return "the successor has not caught up in time";
  return request.outcome() == RequestOutcome::refused ? "the successor has left the queue"
                                                      : "the demotion has failed";
}

const Entry* entry_of_head(const Snapshot& snapshot) {
  return snapshot.head() != nullptr ? snapshot.holder_of(snapshot.head()->kv.key) : nullptr;
}

}  // namespace

const Drain* drain_of_head(const Snapshot& snapshot) {
  const Entry* leader = entry_of_head(snapshot);
  return leader != nullptr ? snapshot.drain_of(*leader) : nullptr;
}

DrainVerdict decide_drain(const Snapshot& snapshot, const History& history) {
  const Drain* drain = drain_of_head(snapshot);
  if (drain == nullptr) return {};
  const Entry& leader = *entry_of_head(snapshot);
  if (history.pause) return {DrainKind::stay, "the election is paused"};
  if (!leader.settings.yields_to_drain) {
    return {DrainKind::stay, "its candidate lacks --stay"};
  }
  const std::optional<Signal>& request = snapshot.request;
  const bool is_cancelled =
      request && request->for_drain == drain->revision && snapshot.pending_request() == nullptr;
  if (is_cancelled) {
    return {DrainKind::failed, "its hand-over is cancelled: " + why_cancelled(request.value())};
  }
  if (snapshot.pending_request() != nullptr) return {DrainKind::wait, "a hand-over is under way"};
  if (!snapshot.ready) return {DrainKind::wait, "its role is changing"};
  const bool is_overruled = snapshot.ready->despite_drain == drain->revision;
  if (is_overruled) return {DrainKind::stay, "an operator has chosen it during the drain"};
  if (const Place* successor = successor_for_drain(snapshot, history, leader)) {
    return {DrainKind::hand_over, "a hand-over is under way", successor};
  }
  for (const Entry* entry : snapshot.running()) {
    if (is_getting_ready(snapshot, history, *entry)) {
      return {DrainKind::wait, entry->process.label + " is not ready to take over yet"};
    }
  }
  return {DrainKind::stay, "no other candidate could take over"};
}

const Place* relief_for_last_resort(const Snapshot& snapshot, const History& history) {
  const Entry* leader = entry_of_head(snapshot);
  if (leader == nullptr || !leader->notes.is_last_resort || !leader->settings.yields_to_drain) {
    return nullptr;
  }
  if (history.pause || !snapshot.ready || snapshot.ready->by_operator || snapshot.request) {
    return nullptr;
  }
  // If the service reports no number of copies, `last-resort` may just mean that it prefers another
  // leader. A hand-over is safe anyway, because it is cancelled unless the successor gets every
  // write.
  const bool knows_copies = leader->notes.copies != 0 || leader->alone.may_be_lowered;
  const bool is_alone =
      has_unreplicated_writes(*leader) || commits_with_too_few(leader->notes, leader->copies);
  if (knows_copies && is_alone) return nullptr;
  const Place* successor = successor_for_drain(snapshot, history, *leader);
  if (successor == nullptr || successor->entry.value().notes.is_last_resort) return nullptr;
  return successor;
}

DrainVerdict decide_drain_of(const std::string& candidate, const Snapshot& snapshot,
                             const History& history) {
  const auto own = snapshot.drains.find(candidate);
  if (own == snapshot.drains.end() || snapshot.head() == nullptr) return {};
  if (drain_of_head(snapshot) == &own->second) return decide_drain(snapshot, history);
  // The candidate does not lead now, but a leader change in progress could still elect it.
  const bool is_open = snapshot.acting_leader() == nullptr || snapshot.pending_request() != nullptr;
  if (is_open && !history.pause) return {DrainKind::wait, "a hand-over is under way"};
  return {};
}

}  // namespace conclave::election
