#include "conclave/semaphore/shortcuts.h"

#include <algorithm>
#include <chrono>
#include <set>
#include <utility>

namespace conclave::semaphore {
namespace {

// Returns how long the oldest waiter may leave a free permit unused before we overtake it. Waiters
// further back in the queue wait longer, so that they do not all overtake at once.
Duration overtake_delay(const Reading& seen) {
  return std::chrono::milliseconds(std::min<std::size_t>(500 + 50 * seen.ahead.size(), 2000));
}

}  // namespace

Obstacle QueueBypass::no_room(const StoredLimit& limit) {
  return {.why = limit.frozen ? "is frozen" : "is full"};
}

std::optional<Step> QueueBypass::on_arrival(const Reading& seen, Request::Kind last_request,
                                            std::int64_t now_ms) {
  const Demand& demand = config_.demand;
  const Holder* same_id = holder_of_id(seen.holders, demand.id);
  // Take over our id's durable permit without checking the limit, since it was granted earlier.
  if (same_id != nullptr && same_id->durable) return admitter_.take_over(seen, *same_id, now_ms);
  const Result<StoredLimit> limit = admitter_.limit_in_force(seen.limit);
  if (!limit) return limit.error();
  if (same_id != nullptr) {
    // Wait for the holder with our id. It may be a crashed process whose lease will soon expire.
    return Obstacle{Obstacle::Kind::holder_of_same_id, "lets " + demand.id + " in already",
                    same_id->key};
  }
  config_.terms->taken_over_from.reset();  // a failed takeover may have set this field
  requests_.draw_ticket(seen.revision, *limit);
  // Recording failures and taking a durable permit write keys without a lease. Such a write must
  // fail if it arrives after we gave up, so it checks for our queue key. Join the queue first.
  const bool counts = seen.first && limit->limit.failure_budget > 0;
  if (counts && !uncounted_failures(seen, now_ms).empty()) return std::nullopt;
  const bool room = has_room_after_waiters(seen, *limit);
  if (!room && config_.only_if_free) return no_room(*limit);
  // After losing a race for a permit, join the queue. Otherwise all losers would race again for
  // every permit, at the cost of one request each.
  const bool lost_race = last_request == Request::Kind::admission;
  if (!room || !seen.first || lost_race || demand.durable) return std::nullopt;
  return admitter_.admit(seen, *limit, now_ms);
}

std::optional<Step> QueueBypass::behind_waiters(Instant now, const Reading& seen) {
  if (seen.ahead.empty()) return wait_behind(now, seen);
  const Result<StoredLimit> limit = admitter_.limit_in_force(seen.limit);
  // If the stored limit differs from ours, only try_acquire() fails. acquire() keeps waiting,
  // because an operator may change the limit before we reach the front of the queue.
  if (!limit) return config_.only_if_free ? Step(limit.error()) : wait_behind(now, seen);
  const bool room = has_room_after_waiters(seen, *limit);
  if (!room && config_.only_if_free) return no_room(*limit);
  observe_oldest(now, seen, *limit);
  if (!stall_) return wait_behind(now, seen);
  requests_.set_surveying(!config_.only_if_free);
  const bool is_confirmed = stall_->is_confirmed;
  if (is_confirmed && room) return std::nullopt;
  return Obstacle{.kind = Obstacle::Kind::older_waiter,
                  .key = seen.older,
                  .recheck_at = (is_confirmed ? now : stall_->since) + overtake_delay(seen)};
}

// Tracks how long the oldest waiter has left a free permit unused. Each admission of another waiter
// makes the oldest waiter's transaction fail, so it must retry. We then restart the clock to give
// it time, unless it has already been idle for the whole overtake_delay().
void QueueBypass::observe_oldest(Instant now, const Reading& seen, const StoredLimit& limit) {
  const auto& [ticket, waiter] = *seen.ahead.rbegin();
  const Demand oldest{.weight = waiter.weight, .zone = waiter.zone};
  if (!admits(limit, seen.usage, oldest)) return stall_.reset();
  if (!stall_ || stall_->ticket != ticket ||
      (!stall_->is_confirmed && seen.latest_admission > stall_->revision)) {
    stall_ = Stall{.ticket = ticket, .since = now, .revision = seen.revision};
  }
  if (now >= stall_->since + overtake_delay(seen)) stall_->is_confirmed = true;
}

// Waits for the waiter ahead, and also polls, because a crashed waiter causes no watch event. We
// poll less often if we are far back in the queue, or if the queue has not moved for a while.
Obstacle QueueBypass::wait_behind(Instant now, const Reading& seen) {
  constexpr std::int64_t kAlwaysNearWaiters = 32;
  constexpr Duration kPausePerWaiter = std::chrono::milliseconds(500);
  constexpr Duration kShortestPause = std::chrono::seconds(1);
  constexpr Duration kIdlePause = std::chrono::seconds(5);
  const bool has_moved = std::exchange(older_count_, seen.older_count) != seen.older_count;
  if (has_moved) older_count_since_ = now;
  const std::optional<SemaphoreLimit> limit = seen.limit ? seen.limit->limit : config_.demand.limit;
  const bool may_fit = limit && older_count_ < limit->total_weight();
  is_near_ = older_count_ <= kAlwaysNearWaiters || (may_fit && !has_moved);
  const Duration pause = std::max(std::clamp(now - older_count_since_, kShortestPause, kIdlePause),
                                  kPausePerWaiter * older_count_);
  return {.kind = Obstacle::Kind::older_waiter, .key = seen.older, .recheck_at = now + pause};
}

bool QueueBypass::has_room_after_waiters(const Reading& seen, const StoredLimit& limit) const {
  Usage usage{.weight = seen.usage.weight, .zone_weight = seen.usage.zone_weight};
  for (const auto& [ticket, waiter] : seen.ahead) {
    usage.weight += waiter.weight;
    if (!waiter.zone.empty()) usage.zone_weight += waiter.weight;
  }
  return admits(limit, usage, config_.demand);
}

Request QuickEntry::first_request() const {
  const bool is_busy = config_.cache && config_.cache->queue_is_busy_for > 0;
  return is_busy && !config_.only_if_free ? requests_.look_at_limit()
                                          : requests_.look(Level::outside);
}

Request QuickEntry::entry(const Reading& seen) const {
  // Use enter() for a retry, because it also checks whether an earlier attempt created our key.
  const bool expects_others = seen.level == Level::outside && !seen.first && !config_.only_if_free;
  return expects_others && requests_.is_admissible() ? requests_.enter_briefly()
                                                     : requests_.enter();
}

std::optional<Step> QuickEntry::on_response(const Reading& seen, const Request& request) {
  if (!config_.cache) return std::nullopt;
  remember(seen, request);
  const bool may_be_first = request.is_brief && seen.is_queued() && seen.older.empty();
  if (may_be_first) return requests_.look(seen.level);
  return std::nullopt;
}

void QuickEntry::remember(const Reading& seen, const Request& request) {
  constexpr int kBusyEntries = 4;
  SessionCache& cache = *config_.cache;
  // The store's revision has decreased, as after a restore, so the whole cache is invalid.
  if (seen.revision < request.session_revision) cache = {};
  cache.revision = std::max(cache.revision, seen.revision);
  if (request.kind != Request::Kind::entry || !seen.is_queued()) return;
  const bool is_busy = !seen.older.empty() && requests_.is_admissible();
  cache.queue_is_busy_for = is_busy ? kBusyEntries : std::max(0, cache.queue_is_busy_for - 1);
}

bool HolderCache::needs_full_read(const Reading& seen) {
  if (!config_.cache) return false;
  std::shared_ptr<HolderTable>& cached = config_.cache->holders;
  const bool may_hide_room = seen.accuracy == Reading::Accuracy::too_high &&
                             !bypass_.has_room_after_waiters(seen, seen.limit.value());
  if (may_hide_room || seen.accuracy == Reading::Accuracy::unusable) {
    cached.reset();
    return true;
  }
  // A read at Level::zone returns only the holders of one zone, so it must not be cached.
  if (!seen.table || seen.level == Level::zone) return false;
  // With a failure budget, do not cache: each admission must read all holders to find failures.
  const bool is_useful = seen.limit && seen.limit->limit.failure_budget == 0 &&
                         seen.holder_count >= config_.fewest_cached_holders &&
                         seen.table->size() <= 2 * seen.holder_count;
  if (!is_useful) {
    cached.reset();
  } else if (config_.demand.id.empty() && (!cached || cached->revision() <= seen.revision)) {
    cached = seen.table;
  }
  return false;
}

void ReleaseShortcut::arm(const Reading& seen, const StoredLimit& limit) {
  // With a failure budget there is no shortcut: only a read shows whether the last holder failed.
  if (limit.limit.failure_budget == 0) seen_ = seen;
}

std::optional<Request> ReleaseShortcut::admit(const WatchNotice& notice, std::int64_t now_ms) {
  // Limits the size of the transaction: each release adds a compare, and etcd allows only 128.
  constexpr std::size_t kReleasesMax = 32;
  std::optional<Reading> seen = std::exchange(seen_, std::nullopt);
  if (!seen || !seen->limit || notice.events.size() > kReleasesMax) return std::nullopt;
  std::set<std::string>& released = seen->released;
  for (const Event& event : notice.events) {
    const bool is_of_holder = event.kv.key.starts_with(requests_.keys().holders);
    if (event.type != Event::Type::erase || !is_of_holder) continue;
    released.insert(event.kv.key);
    seen->table->note_deletion(event);
  }
  seen->usage = seen->table->usage(requests_.zone_holders(), released);
  if (!admits(*seen->limit, seen->usage, config_.demand)) return std::nullopt;
  Request request = admitter_.admit(*seen, *seen->limit, now_ms);
  // Make the transaction check that the released keys are gone and that no waiter is ahead of us.
  // The events may be stale, and a delayed request may have added an older waiter.
  for (const std::string& key : released) request.txn.compares.push_back(absent(key));
  request.txn.compares.push_back(requests_.no_older_waiter(Level::gate));
  // This transaction also admits waiters behind us, which we chose from an old read. Make it fail
  // if a new key has appeared among theirs, because we would skip that new waiter.
  if (!request.batch_end.empty() && request.batch_end < requests_.gate_key()) {
    request.txn.compares.push_back(
        none_created_since(request.batch_end, requests_.gate_key(), seen->revision));
  }
  return request;
}

}  // namespace conclave::semaphore
