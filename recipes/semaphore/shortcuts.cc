#include "conclave/semaphore/shortcuts.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "conclave/semaphore/planted_bugs.h"

namespace conclave::semaphore {

Obstacle QueueBypass::no_room(const StoredLimit& limit) {
  return {.why = limit.frozen ? "is frozen" : "is full"};
}

std::optional<Step> QueueBypass::on_arrival(const Reading& seen, Request::Kind last_request,
                                            std::int64_t now_ms) {
  const Demand& demand = config_.demand;
  const Holder* same_id = holder_of_id(seen.holders, demand.id);
  // Take over our id's durable permit without checking the limit, since it was granted earlier.
  if (same_id != nullptr && same_id->durable) return admitter_.take_over(seen, *same_id, now_ms);
  const Result<StoredLimit> limit = admitter_.limit_in_force(seen);
  if (!limit) return limit.error();
  if (same_id != nullptr) {
    // Wait for the holder with our id. It may be a crashed process whose lease will soon expire.
    return Obstacle{Obstacle::Kind::holder_of_same_id, "lets " + demand.id + " in already",
                    same_id->key};
  }
  requests_.draw_ticket(seen.revision);
  // Join the queue before recording failures or taking a durable permit. These writes have no
  // lease, so they need a compare on our queue key to stop them from landing after we have given
  // up.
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

std::optional<Step> QueueBypass::try_behind_waiters(Instant now, const Reading& seen,
                                                    const StoredLimit& limit) {
  if (seen.ahead.empty()) return std::nullopt;
  if (!has_room_after_waiters(seen, limit)) return no_room(limit);
  const std::string& oldest = seen.ahead.rbegin()->first;
  if (std::exchange(oldest_ticket_, oldest) != oldest) oldest_since_ = now;
  // Wait longer the further back we are, so that the waiters do not all skip the queue at once.
  const std::chrono::milliseconds patience(
      std::min<std::size_t>(500 + 50 * seen.ahead.size(), 2000));
  const Instant end = oldest_since_ + patience;
  if (now >= end) return std::nullopt;
  return Obstacle{.kind = Obstacle::Kind::older_waiter, .key = seen.older, .recheck_at = end};
}

bool QueueBypass::has_room_after_waiters(const Reading& seen, const StoredLimit& limit) const {
  if (limit.frozen || (!seen.first && CONCLAVE_PLANTED(refuse_behind_waiters))) return false;
  std::vector<Holder> holders = seen.holders;
  for (const auto& [ticket, waiter] : seen.ahead) holders.push_back(waiter);
  return has_room(limit, holders, config_.demand) && zone_has_room(limit, holders, config_.demand);
}

void ReleaseShortcut::arm(const Reading& seen, const StoredLimit& limit) {
  // With a failure budget there is no shortcut: only a read shows whether the last holder failed.
  if (limit.limit.failure_budget == 0 || CONCLAVE_PLANTED(admit_before_counting)) seen_ = seen;
}

std::optional<Request> ReleaseShortcut::admit(const WatchNotice& notice, std::int64_t now_ms) {
  // Limits the size of the transaction: each release adds a compare, and etcd allows only 128.
  constexpr std::size_t kMostReleases = 32;
  std::optional<Reading> seen = std::exchange(seen_, std::nullopt);
  if (!seen || !seen->limit || notice.events.size() > kMostReleases) return std::nullopt;
  std::vector<std::string> released;
  for (const Event& event : notice.events) {
    const auto holder = std::ranges::find(seen->holders, event.kv.key, &Holder::key);
    if (event.type != Event::Type::erase || holder == seen->holders.end()) continue;
    released.push_back(holder->key);
    seen->holders.erase(holder);
  }
  if (!has_room(*seen->limit, seen->holders, config_.demand)) return std::nullopt;
  Request request = admitter_.admit(*seen, *seen->limit, now_ms);
  // Make the transaction check that the released keys are gone and that no waiter is ahead of us.
  // The events may be stale, and a delayed request may have added an older waiter.
  for (const std::string& key : released) request.txn.compares.push_back(absent(key));
  request.txn.compares.push_back(requests_.no_older_waiter(Level::gate));
  return request;
}

}  // namespace conclave::semaphore
