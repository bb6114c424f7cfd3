#include "tests/sim/election/failover_checker.h"

#include <algorithm>
#include <utility>

namespace conclave::sim {

using namespace std::chrono_literals;
using election::Order;
using election::Place;
using election::Signal;

const Place* FailoverChecker::place_of(const Replica& replica) const {
  for (const Place& place : snapshot_.queue) {
    if (place.kv.value == replica.config.value) return &place;
  }
  return nullptr;
}

bool FailoverChecker::is_in_sync(const Replica& replica) const {
  if (leader_ == nullptr || leader_ == &replica || replica.has_data_of.contains(leader_key_)) {
    return true;
  }
  // The store may have learnt of a later promotion only after that term had ended.
  const election::Term* last = was_restored_ ? nullptr : snapshot_.history.last_promoted();
  return last != nullptr && std::ranges::any_of(replica.has_data_of, [&](const std::string& key) {
           return election::term_id(key) == last->id;
         });
}

void FailoverChecker::on_order(const Replica& replica, const Order& order) {
  const std::string& who = replica.config.value;
  const bool leads = order.kind == Order::Kind::lead;
  const bool demotes = order.kind == Order::Kind::stop || order.kind == Order::Kind::clean_up;
  if (order.kind == Order::Kind::clean_up) simulation_.count("leftovers demoted");
  if (order.kind == Order::Kind::set_copies && order.copies == 1) {
    simulation_.count("orders to go on alone");
    const auto record =
        snapshot_.records.find(election::candidate_id(who, replica.config.process.host));
    if (record == snapshot_.records.end() || !record->second.alone.has_unreplicated_writes) {
      return simulation_.fail(who + " goes on alone before the store knows");
    }
  }
  if (is_paused_ && leads) return simulation_.fail(who + " is promoted in a pause");
  if (is_paused_ && demotes && &replica == paused_leader_) {
    return simulation_.fail(who + " is demoted in a pause");
  }
  const auto recorded = recorded_.find(election::term_id(replica.promoted_on));
  const bool is_leftover = !replica.promoted_on.empty() && replica.promoted_on != order.key &&
                           recorded != recorded_.end() && recorded->second <= now();
  if (is_leftover && (leads || order.kind == Order::Kind::follow)) {
    return simulation_.fail(who + " goes on without its predecessor's demotion");
  }
  if (leads) on_lead(replica, order);
}

void FailoverChecker::on_lead(const Replica& replica, const Order& order) {
  if (replica.config.never_leads) simulation_.fail(replica.config.value + " must never lead");
  if (!led_.insert(order.key).second) return simulation_.count("terms resumed");
  simulation_.count("terms");
  const Signal given = given_[order.key];
  if (given.force) undemoted_ = nullptr;
  if (undemoted_ != nullptr && undemoted_->has_failed_demotion) {
    return simulation_.fail(replica.config.value + " is promoted despite a failed demotion");
  }
  if (leader_ == nullptr || !snapshot_.is_head(order.key)) return;
  if (given.force) return simulation_.count("terms forced");
  // SynchronousReplication judges that choice by the writes themselves.
  if (replica.config.copies != 0) return;
  if (replica.config.max_lag) check_max_lag(replica, order.key);
  if (smooth_ && !given.by_operator) check_preference(replica, given);
}

void FailoverChecker::check_max_lag(const Replica& replica, const std::string& key) {
  const std::string& who = replica.config.value;
  if (!is_in_sync(replica)) return simulation_.fail(who + " leads although it is out of sync");
  if (replica.position + replica.config.max_lag.value() < mark_) {
    return simulation_.fail(who + " leads although it is too far behind");
  }
  if (replica.read_at < replica.changed_at) {
    return simulation_.fail(who + " is chosen by a position from before its last hook");
  }
  if (was_restored_) return;
  // A successor is read before the leader's key is gone, and has to meet the stricter rule.
  if (handed_over_.contains(key)) {
    if (replica.position < final_position_)
      simulation_.fail("the hand-over to " + who + " loses data");
  } else if (replica.read_at < ended_at_ && (&replica != leader_ || replica.takes_writes)) {
    // The leader's own data is final from its demotion on, which may end before its term does.
    simulation_.fail(who + " is chosen by an old position");
  }
}

void FailoverChecker::check_preference(const Replica& replica, const Signal& given) {
  const std::string& who = replica.config.value;
  const Instant ended_at = ended_at_.value_or(now());
  const LeaseId lease = snapshot_.queue.front().kv.lease;
  const bool is_new = now() - opened_at_[lease] < replica.config.ttl / 2;
  for (const Replica& other : replicas_) {
    if (&other == &replica || other.config.never_leads || !is_in_sync(other)) continue;
    if (other.synced_at + 500ms > ended_at || was_restored_) continue;
    const Place* place = place_of(other);
    if (place != nullptr && queued_at_[place->kv.key] < ended_at && !is_in_sync(replica) &&
        place->entry && place->entry->reason == election::Reason::none &&
        hindered_until_[place->kv.key] + 50ms < now()) {
      simulation_.fail(who + " is preferred although it is out of sync");
    }
    const auto record = snapshot_.records.find(
        election::candidate_id(other.config.value, other.config.process.host));
    if (record == snapshot_.records.end()) continue;
    // A follower that withholds its readings must not be passed over for that.
    const election::Rank known = record->second.follower.keeps_up ? std::min(other.position, mark_)
                                                                  : record->second.position;
    if (known <= replica.position) continue;
    const bool is_absent =
        snapshot_.entry_of(record->first) == nullptr && last_queued_[&other] + 500ms < now();
    if (!is_absent || !given.key.empty()) continue;
    // It may have been cut off before it could tell the store that it follows.
    if (&other != leader_ && record->second.synced != election::term_id(leader_key_)) continue;
    if (is_new) simulation_.fail(who + " does not wait for a better candidate");
  }
}

void FailoverChecker::on_paused(const PauseChange& change) {
  simulation_.count("pauses");
  is_paused_ = true;
  paused_leader_ = nullptr;
  paused_fence_.reset();
  if (!change.leader || !snapshot_.history.pause || snapshot_.history.pause->key.empty()) return;
  for (const Replica& replica : replicas_) {
    if (replica.promoted_on == change.leader->key) paused_leader_ = &replica;
  }
  if (paused_leader_ != nullptr) paused_fence_ = change.leader->fence;
}

void FailoverChecker::on_resumed(const PauseChange& change, bool was_forced, Instant asked_at) {
  const Replica* leader = std::exchange(paused_leader_, nullptr);
  if (leader == nullptr || !change.changed) return;
  if (change.leader && change.leader->fence == paused_fence_) simulation_.count("keys taken back");
  if (leader->process != nullptr || leader->has_process_at >= asked_at) return;
  if (was_forced) return simulation_.count("pauses ended by force");
  if (leader->takes_writes && smooth_)
    simulation_.fail("a pause ends although its leader has no process");
}

void FailoverChecker::on_restore() {
  was_restored_ = true;
  undemoted_ = nullptr;
  paused_fence_.reset();
  snapshot_ = {};
  // A new process cannot know of these terms until they have been written back.
  recorded_.clear();
  memory_changed_at_ = now();
  // The last position may not have reached the followers.
  mark_ -= 20;
  if (!ended_at_) ended_at_ = now();
}

void FailoverChecker::check() {
  if (undemoted_ != nullptr && !undemoted_->has_failed_demotion) undemoted_ = nullptr;
  if (server_.store().revision() == snapshot_.revision) return;
  for (const Replica& replica : replicas_) {
    if (place_of(replica) != nullptr) last_queued_[&replica] = now();
  }
  const election::Snapshot before = std::exchange(snapshot_, snapshot_of(keys_, server_.store()));
  if (snapshot_.history_revision != before.history_revision) memory_changed_at_ = now();
  // A write-back needs a moment to reach a process that is already running.
  const Instant known_at = was_restored_ ? now() + 50ms : now();
  for (const election::Term& term : snapshot_.history.terms)
    recorded_.try_emplace(term.id, known_at);
  for (const auto& [key, kv] : server_.store().keys()) opened_at_.try_emplace(kv.lease, now());
  for (const Place& place : snapshot_.queue) queued_at_.try_emplace(place.kv.key, now());
  // The others need a moment to hear that a candidate is ready again.
  for (const Place& place : before.queue) {
    if (place.entry && place.entry->reason != election::Reason::none) {
      hindered_until_[place.kv.key] = now();
    }
  }
  if (snapshot_.given && given_.try_emplace(snapshot_.given->key, *snapshot_.given).second) {
    const bool is_handed_over = before.is_head(leader_key_) &&
                                before.pending_request() != nullptr &&
                                server_.store().find(keys_.request) == nullptr;
    if (is_handed_over) handed_over_.insert(snapshot_.given->key);
  }
  note_leader();
  if (is_paused_ && paused_fence_ &&
      (snapshot_.queue.empty() || snapshot_.queue.front().leader().fence != paused_fence_)) {
    simulation_.fail("the leader loses its key in a pause");
  }
  if (snapshot_.request_revision == before.request_revision || !snapshot_.request) return;
  const Signal& request = *snapshot_.request;
  if (request.outcome() == election::RequestOutcome::behind)
    simulation_.count("hand-overs cancelled for lag");
  if (request.by_operator || request.outcome() != election::RequestOutcome::pending ||
      request.key != leader_key_)
    return;
  simulation_.count("preemptions");
  for (const Replica& replica : replicas_) {
    const Place* place = place_of(replica);
    if (place == nullptr || place->kv.key != request.to || is_in_sync(replica)) continue;
    simulation_.fail(replica.config.value + " preempts before it is in sync");
  }
}

void FailoverChecker::note_leader() {
  if (!ended_at_ && leader_ != nullptr && !snapshot_.is_head(leader_key_)) {
    ended_at_ = now();
    final_position_ = leader_->position;
  }
  const Place* head = snapshot_.queue.empty() ? nullptr : &snapshot_.queue.front();
  if (head == nullptr) return;
  const election::Term* term = snapshot_.history.find(head->term());
  // A promotion that only the leader knows of is a term that the cluster cannot take into account.
  if (term != nullptr && term->promoted && !term->has_ended() && head->kv.key != leader_key_ &&
      (!was_restored_ || queued_at_[head->kv.key] > ended_at_)) {
    for (const Replica& replica : replicas_) {
      if (replica.config.value == head->kv.value) leader_ = &replica;
    }
    leader_key_ = head->kv.key;
    ended_at_.reset();
    was_restored_ = false;
    mark_ = 0;
  }
  if (head->kv.key == leader_key_ && !was_restored_ && !leader_->config.max_lag && head->entry &&
      head->entry->reason == election::Reason::demotion_fails && leader_->has_failed_demotion &&
      std::exchange(undemoted_, leader_) == nullptr) {
    simulation_.count("failed demotions stored");
  }
  if (head->kv.key == leader_key_ && head->entry && head->entry->led.term == head->term() &&
      !was_restored_) {
    mark_ = std::max(mark_, head->entry->led.position.value_or(0));
  }
}

void FailoverChecker::check_settled() {
  const Place* leader = snapshot_.acting_leader();
  if (leader == nullptr) return simulation_.fail("nobody leads any more");
  if (quiet_for() < 3s) return simulation_.fail("the memory does not come to rest");
  if (snapshot_.history.pause) return simulation_.fail("the pause does not end");
  // Each replica may have a term that awaits its demotion, and two unrecorded promotions.
  if (snapshot_.history.terms.size() > election::History::kTermsMax + 3 * replicas_.size() + 2) {
    simulation_.fail("old terms are not dropped");
  }
  for (const Replica& replica : replicas_) {
    const bool leads = replica.config.value == leader->kv.value;
    if (replica.takes_writes != leads)
      simulation_.fail(replica.config.value + " has the wrong role");
    if (!replica.has_data_of.contains(leader->kv.key)) {
      simulation_.fail(replica.config.value + " does not follow");
    }
  }
  const KeyValue* master = server_.store().find(kMaster);
  if (master == nullptr || master->value != leader->kv.value || master->lease != leader->kv.lease) {
    simulation_.fail("the registry is wrong about the leader");
  }
  if (server_.store().expires_at(leader->kv.lease) > now() + 1min) {
    simulation_.fail("the leader keeps the lease of a pause");
  }
}

}  // namespace conclave::sim
