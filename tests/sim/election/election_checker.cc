#include "tests/sim/election/election_checker.h"

#include <algorithm>
#include <iostream>
#include <utility>

namespace conclave::sim {

using namespace std::chrono_literals;
using election::Order;
using election::Place;
using election::Signal;
using election::Snapshot;
using election::StopReason;

ElectionChecker::ElectionChecker(Simulation& simulation, bool smooth)
    : simulation_(simulation), server_(simulation.server), smooth_(smooth) {}

ServiceState& ElectionChecker::add(election::CandidateConfig config) {
  return services_.emplace_back(ServiceState{.config = std::move(config)});
}

Snapshot snapshot_of(const election::Keys& keys, const ModelStore& store) {
  std::vector<KeyValue> queue;
  std::vector<KeyValue> own;
  for (const auto& [key, kv] : store.keys()) {
    if (key.starts_with(keys.queue)) queue.push_back(kv);
    if (key.starts_with(keys.root)) own.push_back(kv);
  }
  std::ranges::sort(queue, {}, &KeyValue::create_revision);
  return Snapshot::of(keys, store.revision(), queue, own);
}

const ServiceState* ElectionChecker::in_term(const std::string& key) const {
  for (const ServiceState& service : services_) {
    if (!service.gone && service.term && service.term->key == key) return &service;
  }
  return nullptr;
}

bool ElectionChecker::has_lease(LeaseId lease) const {
  return server_.store().expires_at(lease) != Instant::max();
}

void ElectionChecker::on_order(const ServiceState& service, const Order& order) {
  const std::string& who = service.config.value;
  if (order.kind == Order::Kind::prepare) {
    if (!service.promoted || service.stop) fail(who + " prepares a hand-over without leading");
    if (service.prepares) fail(who + " prepares two hand-overs at once");
    return count("hand-overs prepared");
  }
  if (order.kind == Order::Kind::stop && order.reason == election::StopReason::hand_over &&
      service.config.service.has_prepare_hook && !service.is_prepared) {
    fail(who + " hands over unprepared");
  }
  if (order.kind == Order::Kind::stop) return on_stop(service, order.reason);
  if (order.kind == Order::Kind::wait) return;
  if (service.term) return fail("the demotion of " + who + " is skipped");
  if (!was_restored_ && order.fence.revision < service.last_fence) {
    fail(who + " goes back to an earlier leader");
  }
  if (order.kind == Order::Kind::lead) return on_lead(service, order);
  if (order.value == who) fail(who + " follows itself");
  const bool is_foreign = foreigners_.contains(order.key);
  count(is_foreign ? "foreign leaders followed" : "leaders followed");
  if (!is_foreign && !promoted_.contains(order.key)) {
    fail(who + " follows " + order.value + ", whose promotion has not succeeded");
  }
}

void ElectionChecker::on_lead(const ServiceState& service, const Order& order) {
  const std::string& who = service.config.value;
  if (!service.config.initial.healthy) fail(who + " is promoted although it is not healthy");
  if (service.awaits_rank) fail(who + " is promoted before its priority is known");
  if (service.config.initial.inherits_demotion)
    fail(who + " is promoted with an inherited demotion due");
  if (!snapshot_.is_head(order.key) && !excused_.contains(order.key)) {
    fail(who + " is promoted without the turn");
  }
  const bool resumes = !led_.insert(order.key).second;
  count(resumes ? "terms resumed" : "terms");
  if (resumes || given_.contains(order.key) || !checks_ranks) return;
  for (const auto& [key, rank] : rivals_[order.key]) {
    if (rank > service.config.rank) fail(who + " takes the turn although a better one waits");
  }
}

void ElectionChecker::on_stop(const ServiceState& service, StopReason reason) {
  const std::string& who = service.config.value;
  if (!service.term) return fail(who + " is demoted without a term");
  const std::string& key = service.term->key;
  count("stops for reason " + std::to_string(static_cast<int>(reason)));
  if (reason == StopReason::hand_over) {
    if (!asked_.contains(key)) fail(who + " hands over unasked");
    stopped_for_[key] = snapshot_.request_revision;
  }
  if (!smooth_ || excused_.contains(key)) return;
  if (reason >= StopReason::out_of_time) return fail(who + " loses its term without a fault");
  // That of an earlier term may still be there if an operator has broken it.
  const KeyValue* master = server_.store().find(kMaster);
  if (is_announced(service.config.as_leader) && master->mod_revision > service.last_fence) {
    fail(who + " is demoted while it is announced");
  }
}

void ElectionChecker::on_acting(const ServiceState& service, const std::string& key) {
  if (excused_.contains(key)) return;
  if (!snapshot_.is_head(key)) fail(service.config.value + " acts as leader without the turn");
  for (const ServiceState& other : services_) {
    if (other.acts_on.empty() || excused_.contains(other.acts_on)) continue;
    fail(service.config.value + " acts as leader beside " + other.config.value);
  }
}

void ElectionChecker::on_hand_over(const std::string& successor, const Result<HandOver>& result) {
  if (!result) {
    const Errc code = result.error().code;
    if (code == Errc::would_block) count("hand-overs at once");
    if (code == Errc::mismatch) count("hand-overs past a foreigner");
    if (result.error().message.find("before-hand-over") != std::string::npos) {
      count("hand-overs refused by the service");
    }
    if (code == Errc::refused) count("hand-overs cancelled");
    if (smooth_ && code == Errc::timed_out) fail("a hand-over to " + successor + " does not end");
    return;
  }
  count("hand-overs");
  const Leader& leader = result->leader;
  const bool acts = foreigners_.contains(leader.key) || promoted_.contains(leader.key);
  if (leader.value != successor || !acts) fail("the hand-over to " + successor + " is not true");
}

// Nobody can warn a leader whose turn the backup does not have, so another may lead beside it: but
// no longer than its lease would have lasted.
void ElectionChecker::on_restore(const ModelStore& backup) {
  const Snapshot before = std::exchange(snapshot_, snapshot_of(keys_, backup));
  note_request(backup);
  rivals_.clear();
  was_restored_ = true;
  restored_leases_ = backup.leases();
  for (const ServiceState& service : services_) {
    if (service.terms == 0) continue;  // it may never have had a session
    // A process's clock may run a little fast.
    requeue_at_[&service] = server_.world().now() + service.config.requeue_delay * 9 / 10;
  }
  if (before.queue.empty()) return;
  const KeyValue& head = before.queue.front().kv;
  if (snapshot_.is_head(head.key)) return;
  count("turns lost with the store");
  excuse(head.key);
  lost_turns_.insert(head.key);
  const Instant expiry = std::max(server_.store().expires_at(head.lease), server_.world().now());
  server_.world().at(expiry, [this, key = head.key] { check_stopped(key); });
}

void ElectionChecker::check_requeueing() {
  for (const auto& [service, earliest] : requeue_at_) {
    if (service->gone || server_.world().now() >= earliest) continue;
    for (const Place& place : snapshot_.queue) {
      if (place.kv.value != service->config.value) continue;
      if (restored_leases_.contains(place.kv.lease)) continue;
      fail(place.kv.value + " campaigns before a former leader can have noticed the restore");
    }
  }
}

void ElectionChecker::check_stopped(const std::string& key) {
  excused_.erase(key);
  lost_turns_.erase(key);
  for (const ServiceState& service : services_) {
    const bool is_awake = &service == in_term(key) && service.awake_at < server_.world().now();
    if (service.acts_on == key || (is_awake && !service.stop)) {
      fail(service.config.value + " acts as leader for longer than its TTL after a restore");
    }
  }
}

void ElectionChecker::check() {
  for (const auto& [lease, expires_at] : server_.store().leases()) {
    if (expires_at <= server_.world().now()) expired_.insert(lease);
  }
  if (server_.store().revision() == snapshot_.revision) return;
  on_revision();
  check_registry();
}

void ElectionChecker::on_revision() {
  const Snapshot before = std::exchange(snapshot_, snapshot_of(keys_, server_.store()));
  for (const Place& place : snapshot_.queue) {
    if (place.kv.value.starts_with("foreign")) {
      foreigners_.insert(place.kv.key);
    } else if (!place.entry) {
      fail(place.kv.value + " has a key without an entry");
    }
  }
  for (const Place& place : before.queue) {
    if (snapshot_.find(place.kv.key) == nullptr) on_removed(place, before);
  }
  if (!snapshot_.queue.empty() && !before.is_head(snapshot_.queue.front().kv.key)) {
    on_new_head(before);
  }
  note_rivals();
  check_requeueing();
  if (snapshot_.request_revision == before.request_revision) return;
  note_request(server_.store());
  if (request_) on_request(*request_);
}

void ElectionChecker::note_request(const ModelStore& store) {
  const KeyValue* stored = store.find(keys_.request);
  request_ = stored != nullptr ? Signal::decode(stored->value) : std::nullopt;
  if (request_ && request_->outcome() != election::RequestOutcome::pending) request_.reset();
}

// A key goes under a service that may still be the master only if nothing else is left: its lease
// has ended after the order to stop, or its demotion has failed outside a hand-over.
void ElectionChecker::on_removed(const Place& place, const Snapshot& before) {
  const std::string& key = place.kv.key;
  const std::string& who = place.kv.value;
  if (excused_.contains(key)) return;
  for (const ServiceState& guarded : services_) {
    if (guarded.acts_on == key) fail("the guardian of " + who + " is too late");
    if (guarded.demotes_on == key) fail("the demotion of " + who + " outlasts its deadline");
  }
  const ServiceState* service = in_term(key);
  if (!has_lease(place.kv.lease)) {
    const bool is_awake = service != nullptr && service->awake_at < server_.world().now();
    if (is_awake && !service->stop) fail(who + " still acts as leader when its lease ends");
    if (!expired_.contains(place.kv.lease) && service != nullptr && !service->demotion_failed) {
      fail(who + " revokes its lease before its demotion");
    }
    return;
  }
  if (who.starts_with("foreign")) return fail(who + " is displaced, though it takes no part");
  if (service != nullptr) {
    if (service->demotion_failed && service->stop != StopReason::hand_over) return;
    return fail(who + " loses the turn before its demotion has succeeded");
  }
  const Signal* request = before.is_head(key) ? before.pending_request() : nullptr;
  if (smooth_ && request != nullptr && stopped_for_[key] == before.request_revision &&
      snapshot_.find(request->to) != nullptr && !snapshot_.is_head(request->to)) {
    fail(who + " has stopped for a hand-over, and the successor does not get the turn");
  }
}

void ElectionChecker::on_request(const Signal& request) {
  asked_.insert(request.key);
  if (request.by_operator) {
    chosen_.erase(request.key);
    return;
  }
  count("preemptions");
  preempted_at_ = server_.world().now();
  if (chosen_.contains(request.key)) fail("a preemption undoes an operator's hand-over");
  const Place* asker = snapshot_.find(request.to);
  if (asker == nullptr || !asker->entry || !asker->entry->settings.preempts) {
    return fail("a candidate preempts that was not told to");
  }
  const std::optional<election::Entry>& leader = snapshot_.queue.front().entry;
  if (!leader) return fail("a stranger is asked to hand over");
  if (!leader->settings.rank_changes && !asker->entry->settings.rank_changes &&
      asker->entry->rank <= leader->rank) {
    fail(asker->kv.value + " preempts a leader that is no worse");
  }
}

void ElectionChecker::on_new_head(const Snapshot& before) {
  const Place& head = snapshot_.queue.front();
  const std::string& key = head.kv.key;
  head_since_ = server_.world().now();
  for (std::size_t i = 1; i < snapshot_.queue.size() && snapshot_.queue[i].entry; ++i) {
    rivals_[key][snapshot_.queue[i].kv.key] = snapshot_.queue[i].entry.value().rank;
  }
  const KeyValue* mark = server_.store().find(keys_.given);
  const bool is_marked = mark != nullptr && mark->mod_revision == snapshot_.revision;
  given_.erase(key);  // a late request may have made a key again that once had the turn
  if (is_marked || (request_ && request_->to == key)) given_.insert(key);
  const int in_a_row = std::exchange(preemptions_in_a_row_, 0);
  if (before.queue.empty()) return;
  const Place& former = before.queue.front();
  if (is_marked && !led_.contains(former.kv.key) && !asked_.contains(former.kv.key)) {
    count("turns passed");
    if (given_.contains(former.kv.key)) fail(former.kv.value + " passes on a turn it was given");
  }
  const Signal* request = before.pending_request();
  if (request == nullptr || request->to != key) return;
  if (request->by_operator) {
    chosen_.insert(key);
  } else if (head.entry && former.entry) {
    preempted_at_ = head_since_;
    preemptions_in_a_row_ =
        in_a_row +
        (head.entry->settings.rank_changes || former.entry->settings.rank_changes ? 1 : 0);
    if (preemptions_in_a_row_ > 2) fail("changing priorities pass the turn round and round");
  }
}

void ElectionChecker::note_rivals() {
  if (snapshot_.queue.empty()) return;
  for (auto& [key, rank] : rivals_[snapshot_.queue.front().kv.key]) {
    const Place* place = snapshot_.find(key);
    const bool stands =
        place != nullptr && place->entry && place->entry->reason == election::Reason::none;
    rank = stands ? std::min(rank, place->entry.value().rank) : std::nullopt;
  }
}

bool ElectionChecker::is_announced(const election::Announcement& announcement) const {
  const KeyValue* stored = server_.store().find(announcement.key);
  return stored != nullptr && stored->value == announcement.value;
}

// All leaders announce themselves under one key, so the registry cannot name two. What can go wrong
// is that a former leader takes that key back. A leader whose turn a backup lacks may still
// announce itself if the backup has its key, since it learns of the restore only from the answer.
void ElectionChecker::check_registry() {
  const KeyValue* master = server_.store().find(kMaster);
  if (master == nullptr || master->mod_revision != snapshot_.revision) return;
  const std::string& who = master->value;
  const auto place = std::ranges::find_if(snapshot_.queue, [&](const Place& each) {
    return each.kv.value == who &&
           (snapshot_.is_head(each.kv.key) || lost_turns_.contains(each.kv.key));
  });
  if (place == snapshot_.queue.end()) return fail(who + " is announced without the turn");
  if (!promoted_.contains(place->kv.key)) {
    fail(who + " is announced before its promotion has succeeded");
  }
}

void ElectionChecker::check_settled(Duration rest) {
  if (snapshot_.queue.empty()) return fail("nobody stands any more");
  const std::string& key = snapshot_.queue.front().kv.key;
  const ServiceState* leader = in_term(key);
  if (leader == nullptr || !leader->promoted || leader->stop) return fail("nobody leads any more");
  if (server_.world().now() - head_since_ < rest) return fail("the turn does not come to rest");
  if (snapshot_.pending_request() != nullptr) fail("a request is never answered");
  std::size_t alive = 0;
  for (const ServiceState& service : services_) {
    if (service.gone && service.undemoted) fail(service.config.value + " is left undemoted");
    if (service.gone) continue;
    ++alive;
    const election::CandidateConfig& config = service.config;
    const bool leads = &service == leader;
    if (!leads && service.term) fail(config.value + " is never demoted");
    if (!leads && config.follows() && service.follows != key)
      fail(config.value + " does not follow");
    if (is_announced(config.as_leader) != leads ||
        is_announced(config.as_follower) != (!leads && config.follows())) {
      fail("the registry is wrong about " + config.value);
    }
  }
  if (snapshot_.queue.size() != alive) fail("the queue does not have each candidate once");
  if (!snapshot_.ineligible.empty()) fail("an entry was left behind");
  check_preemptors(*leader);
}

void ElectionChecker::check_preemptors(const ServiceState& leader) {
  if (!snapshot_.ready) return fail("the leader does not say that it is ready");
  if (snapshot_.ready->by_operator || snapshot_.request || leader.config.rank_changes) return;
  for (const ServiceState& service : services_) {
    const election::CandidateConfig& config = service.config;
    // One that has led may be waiting out a penalty.
    if (service.gone || !config.preempts || config.rank_changes || service.terms > 0) continue;
    if (config.rank > leader.config.rank) fail(config.value + " does not preempt");
  }
}

}  // namespace conclave::sim
