#include "tests/support/semaphore_checker.h"

#include <algorithm>
#include <chrono>
#include <utility>

namespace conclave::sim {

using semaphore::Holder;
using semaphore::StoredLimit;

namespace {

// The monotonic clocks of the processes drift while they wait.
constexpr std::int64_t kClockError_ms = 1000;

std::int64_t to_ms(Duration duration) {
  return std::chrono::duration_cast<std::chrono::milliseconds>(duration).count();
}

}  // namespace

SemaphoreChecker::SemaphoreChecker(std::string_view name, std::function<Instant()> now,
                                   std::function<void(const std::string&)> report)
    : now_(std::move(now)), report_(std::move(report)), keys_(name) {}

void SemaphoreChecker::changed(const std::vector<Event>& events) {
  const StoredLimit before = limit_;
  const std::map<std::string, semaphore::Run> runs_before = runs_;
  const Gate gate_before = gate_;
  const Gate zone_queues_before = zone_queues_;
  std::vector<Holder> admitted;
  std::map<std::string, std::int64_t> left;  // run -> weight
  for (const Event& event : events) {
    const std::string& key = event.kv.key;
    const bool erased = event.type == Event::Type::erase;
    if (key == keys_.limit && !erased) {
      limit_ = StoredLimit::decode(event.kv).value();
    } else if (key.starts_with(keys_.holders)) {
      if (erased) {
        const Holder& holder = holders_.at(key);
        left[holder.run] = holder.weight;
        holders_.erase(key);
        continue;
      }
      const Holder holder = Holder::decode(keys_, event.kv).value();
      if (event.kv.version == 1) admitted.push_back(holder);
      if (event.kv.version == 2) ++tally.confirmations;
      holders_[key] = holder;
    } else if (key.starts_with(keys_.runs)) {
      runs_.erase(key);
      if (!erased) runs_[key] = semaphore::Run::decode(keys_, event.kv).value();
    } else if (key.starts_with(keys_.gate) || key.starts_with(keys_.root + "z/")) {
      waiter_changed(event);
    }
  }
  for (const auto& [key, holder] : holders_) {
    if (waiters_.contains(key.substr(key.rfind('+') + 1))) fail(key + " waits and holds");
  }
  // The first waiter's key comes first, and only that waiter decides to pass others.
  Instant batch_asked_at = now_();
  if (!admitted.empty()) {
    const std::string& first = admitted.front().key;
    const auto asked = gate_at_request_.find(first.substr(first.rfind('+') + 1));
    if (asked != gate_at_request_.end()) batch_asked_at = asked->second.first;
  }
  for (const Holder& holder : admitted) {
    // A takeover of a durable permit with the same weight is no new admission, so it is not
    // checked.
    const auto earlier = left.find(holder.run);
    if (earlier == left.end() || earlier->second != holder.weight) check_admission(holder);
    if (earlier == left.end()) check_order(holder, batch_asked_at);
    admitted_at_[holder.key] = now_();
  }
  if (admitted.size() > 1) ++tally.batches;
  // A waiter at the gate has had its turn in its zone.
  for (std::size_t i = 1; i < admitted.size(); ++i) {
    const std::string end = "-" + admitted[i].key.substr(admitted[i].key.rfind('+') + 1);
    for (const auto& [key, created] : zone_queues_before) {
      if (!key.ends_with(end)) continue;
      ++tally.zone_batches;
      if (!gate_before.contains(keys_.gate + semaphore::ticket_of(key)))
        check_zone_order(key, created);
    }
  }
  measure_stall();
  if (limit_.failures > before.failures) check_count(before, runs_before);
  std::erase_if(tries_with_room_, [this](const auto& terms) { return may_refuse(*terms); });
}

void SemaphoreChecker::asks(const semaphore::PermitTerms& terms) {
  gate_at_request_[terms.ticket_end.substr(1)] = {now_(), gate_};
}

void SemaphoreChecker::check_order(const Holder& admitted, Instant batch_asked_at) {
  const auto ahead = gate_at_request_.find(admitted.key.substr(admitted.key.rfind('+') + 1));
  if (ahead == gate_at_request_.end()) return;
  std::string passed;
  std::int64_t total = 0;
  // The time stays, because a contender queues again if its key is deleted before it has seen it.
  for (const auto& [key, create_revision] : std::exchange(ahead->second.second, {})) {
    const auto waiter = gate_.find(key);
    if (waiter == gate_.end() || waiter->second != create_revision) continue;
    // A waiter that gives up leaves its zone's queue first, and the gate in a second request.
    if (left_their_zones_.contains(semaphore::ticket_of(key))) continue;
    passed = key;
    total += waiter_weights_.at(key);
  }
  if (passed.empty()) return;
  ++tally.passes;
  for (const auto& [key, holder] : holders_) total += holder.weight;
  const std::string what = admitted.key + " has overtaken " + passed;
  if (total > limit_.limit.total_weight()) fail(what + ", and left no room");
  if (now_() - batch_asked_at < std::chrono::milliseconds(500)) fail(what + " at once");
}

void SemaphoreChecker::check_zone_order(const std::string& left_key, std::int64_t created) {
  const std::string queue = left_key.substr(0, left_key.rfind('/') + 1);
  for (const auto& [key, other_created] : zone_queues_) {
    if (key.starts_with(queue) && key > left_key && other_created < created) {
      fail(left_key + " has passed " + key + " in its zone");
    }
  }
}

void SemaphoreChecker::check_form(const session::Claim& permit, bool durable) {
  const auto own = holders_.find(permit.key());
  if (own == holders_.end() || own->second.create_revision != permit.fence().revision) return;
  if (own->second.reserved || own->second.durable != durable)
    fail(permit.key() + " is not confirmed");
}

void SemaphoreChecker::measure_stall() {
  if (!could_enter_.empty()) {
    tally.longest_stall = std::max(tally.longest_stall, now_() - could_enter_since_);
  }
  std::string first = gate_.empty() || limit_.frozen ? "" : gate_.rbegin()->first;
  std::int64_t total = first.empty() ? 0 : waiter_weights_.at(first);
  for (const auto& [key, holder] : holders_) total += holder.weight;
  if (total > limit_.limit.total_weight()) first.clear();
  if (std::exchange(could_enter_, first) != first) could_enter_since_ = now_();
}

bool SemaphoreChecker::may_refuse(const semaphore::PermitTerms& terms) const {
  const semaphore::Demand& demand = terms.demand;
  std::int64_t total = demand.weight;
  std::int64_t zone = demand.weight;
  for (const auto& [key, holder] : holders_) {
    if (holder.run == demand.id) return true;
    total += holder.weight;
    if (holder.zone == demand.zone) zone += holder.weight;
  }
  std::set<std::string> tickets;
  for (const auto& [key, weight] : waiter_weights_) {
    const bool in_zone = key.starts_with(keys_.queue(demand.zone));
    if (key.ends_with(terms.ticket_end) || !(in_zone || key.starts_with(keys_.gate))) continue;
    if (tickets.insert(key.substr(key.rfind('/'))).second) total += weight;
    if (in_zone) zone += weight;
  }
  return limit_.frozen || total > limit_.limit.total_weight() ||
         (!demand.zone.empty() && zone > limit_.limit.zone_weight().value_or(zone));
}

void SemaphoreChecker::tries(const std::shared_ptr<semaphore::PermitTerms>& terms) {
  if (!may_refuse(*terms)) tries_with_room_.insert(terms);
}

void SemaphoreChecker::try_ended(const std::shared_ptr<semaphore::PermitTerms>& terms,
                                 bool refused) {
  if (refused) ++tally.refused;
  if (tries_with_room_.erase(terms) > 0 && refused) fail("a try was refused, and there was room");
}

void SemaphoreChecker::waiter_changed(const Event& event) {
  const std::string nonce = event.kv.key.substr(event.kv.key.rfind('-') + 1);
  if (event.type == Event::Type::erase) {
    waiters_.extract(nonce);
    waiter_weights_.erase(event.kv.key);
    gate_.erase(event.kv.key);
    if (zone_queues_.erase(event.kv.key) > 0) {
      left_their_zones_.insert(semaphore::ticket_of(event.kv.key));
    }
  } else if (event.kv.version == 1) {
    waiters_.insert(nonce);
    waiter_weights_[event.kv.key] = semaphore::weight_of(event.kv.value);
    Gate& queue = event.kv.key.starts_with(keys_.gate) ? gate_ : zone_queues_;
    queue[event.kv.key] = event.kv.create_revision;
  }
}

void SemaphoreChecker::check_count(const StoredLimit& before,
                                   const std::map<std::string, semaphore::Run>& runs_before) {
  // The runs that this revision has counted were not finished before.
  std::int64_t counted = 0;
  for (const auto& [key, run] : runs_before) {
    const auto now = runs_.find(key);
    const bool is_counted = now == runs_.end() || now->second.counted;
    if (run.counted || !is_counted) continue;
    ++counted;
    const bool at_work = std::ranges::any_of(holders_, [&](const auto& entry) {
      const Holder& holder = entry.second;
      const std::int64_t now_ms = to_ms(now_().time_since_epoch() + clock_errors[holder.info.host]);
      const bool overdue = holder.deadline_ms != 0 && holder.deadline_ms <= now_ms + kClockError_ms;
      return holder.run == run.id && !overdue;
    });
    if (at_work && run.state == semaphore::Run::State::running) {
      fail(run.id + " counts as failed and holds");
    }
  }
  if (counted != limit_.failures - before.failures) fail("a failure was not counted once");
  tally.failures += static_cast<int>(counted);
  if (limit_.frozen && !before.frozen) ++tally.freezes;
}

void SemaphoreChecker::check_admission(const Holder& admitted) {
  std::int64_t total = 0;
  std::int64_t zone = 0;
  for (const auto& [key, holder] : holders_) {
    total += holder.weight;
    if (holder.zone == admitted.zone) zone += holder.weight;
    if (key == admitted.key) continue;
    if (holder.slot == admitted.slot) fail(key + " has the slot of " + admitted.key);
    if (holder.run == admitted.run) fail(key + " has the id of " + admitted.key);
  }
  const std::string who = admitted.key + " was let in";
  if (limit_.frozen) fail(who + " by a frozen semaphore");
  if (total > limit_.limit.total_weight()) {
    fail(who + ", and " + std::to_string(total) + " hold of " + limit_.limit.text());
  }
  const auto most = limit_.limit.zone_weight();
  if (most && !admitted.zone.empty() && zone > *most) {
    fail(who + ", and its zone has " + std::to_string(zone) + " of " + limit_.limit.text());
  }
}

void SemaphoreChecker::granted(const std::shared_ptr<session::Claim>& permit, std::int64_t slot,
                               const SimExecutor& executor) {
  ++tally.granted;
  const auto own = holders_.find(permit->key());
  if (own != holders_.end() && own->second.slot != slot) {
    fail(permit->key() + " believes to have slot " + std::to_string(slot));
  }
  if (const auto admitted = admitted_at_.extract(permit->key())) {
    tally.longest_wake_up = std::max(tally.longest_wake_up, now_() - admitted.mapped());
  }
  held_.push_back({permit, &executor});
}

void SemaphoreChecker::released(const session::Claim& permit, const Result<void>& result) {
  if (!result) return;
  const auto left = holders_.find(permit.key());
  if (left != holders_.end() && left->second.create_revision == permit.fence().revision) {
    fail(permit.key() + " was released and is still there");
  }
}

void SemaphoreChecker::check_held() {
  std::erase_if(held_,
                [](const Held& held) { return held.permit.expired() || held.executor->crashed(); });
  for (const Held& held : held_) {
    const auto permit = held.permit.lock();
    if (!permit || !permit->valid()) continue;
    if (taken_.contains({permit->key(), permit->fence().revision})) continue;
    const auto own = holders_.find(permit->key());
    if (own != holders_.end() && own->second.create_revision == permit->fence().revision) continue;
    fail(permit->key() + " is valid and not in the store");
    no_longer_held(permit->key(), permit->fence().revision);  // reports each permit only once
  }
}

std::vector<std::string> SemaphoreChecker::uncounted() const {
  std::vector<std::string> left;
  for (const auto& [key, run] : runs_) {
    const bool holds = std::ranges::any_of(
        holders_, [&](const auto& entry) { return entry.second.run == run.id; });
    if (!run.counted && !holds) left.push_back(run.id);
  }
  return left;
}

}  // namespace conclave::sim
