#include "conclave/semaphore/permit_watches.h"

#include <algorithm>
#include <utility>

#include "conclave/base/bytes.h"

namespace conclave::semaphore {

using session::WatchId;

void PermitWatches::begin_hold(Instant now) {
  stop_all();
  fast_path_end_ = now + session::kFastPathHold;
}

bool PermitWatches::leave_fast_path_if_due(Instant now) {
  if (now < fast_path_end_) return false;
  mode_ = Mode::all_own_watches;
  fast_path_end_ = Instant::max();
  return true;
}

void PermitWatches::watch_ahead(const Reading& seen, const Obstacle& obstacle) {
  constexpr std::int64_t kShortQueueWaiters = 3;
  constexpr std::int64_t kBatchesAheadMax = 6;
  if (obstacle.key.empty()) return stop(kAhead);
  // The holder with our id may be a reservation that becomes a durable permit.
  Watch ahead{.key = obstacle.key, .no_put = obstacle.kind != Obstacle::Kind::holder_of_same_id};
  if (obstacle.kind == Obstacle::Kind::limit) ahead.range_end = prefix_end(obstacle.key);
  bool shares_queue_watch = seen.older_lease == config_.lease;
  if (requests_.is_admissible() && obstacle.kind == Obstacle::Kind::older_waiter) {
    // Watch the range from our own queue key to the key ahead. Another waiter may take a permit on
    // our behalf. It then deletes our queue key, but may leave the key ahead of us in place.
    ahead.range_end = std::exchange(ahead.key, requests_.waiter_key(seen.level)) + '\0';
    // The session's watch of the whole queue fires for every admission. Use it only if we are near
    // the front of the queue.
    const std::int64_t batch = config_.cache->batch_size;
    if (batch > 1 && seen.older_count <= kBatchesAheadMax * batch) shares_queue_watch = true;
  }
  // In a long queue, open our own watch. The session's watch would wake us for unrelated keys.
  const bool is_long_queue = seen.older_count > kShortQueueWaiters && !shares_queue_watch;
  if (mode_ == Mode::session_watch && is_long_queue) mode_ = Mode::one_own_watch;
  if (mode_ != Mode::session_watch) return watch(kAhead, std::move(ahead), seen.revision);
  stop(kAhead);
  following_ = true;
  if (shares_queue_watch) return follow_queue(seen);
  actions_.emplace_back(session::Follow{std::move(ahead), seen.revision});
}

// Subscribes to the session's shared watches of the whole queue and of the session's holder keys.
void PermitWatches::follow_queue(const Reading& seen) {
  constexpr std::size_t kCountingDigits = 8;  // a session's nonces differ only in the last 8 digits
  const std::string queue = seen.older.substr(0, seen.older.rfind('/') + 1);
  actions_.emplace_back(session::Follow{
      {.key = queue, .range_end = prefix_end(queue), .no_put = true}, seen.revision, seen.older});
  if (!requests_.is_admissible()) return;
  const std::string& own = requests_.holder_key();
  const std::size_t nonce_at = own.rfind('+') + 1;
  const std::string prefix = own.substr(0, std::max(nonce_at, own.size() - kCountingDigits));
  follows_admissions_ = true;
  actions_.emplace_back(
      session::Follow{.watch = {.key = prefix, .range_end = prefix_end(prefix), .no_delete = true},
                      .after = seen.revision,
                      .only_key = own,
                      .is_additional = true});
}

void PermitWatches::note_batch(std::int64_t size) {
  if (!requests_.is_admissible()) return;
  std::int64_t& recent = config_.cache->batch_size;
  recent = std::max(std::min<std::int64_t>(size, kLargestBatch), recent - 1);
}

const KeyValue* PermitWatches::own_admission_in(WatchId id, const WatchNotice& notice) const {
  const Event* put = find_event(id, notice, Event::Type::put, requests_.holder_key());
  return put != nullptr && put->kv.lease == config_.lease ? &put->kv : nullptr;
}

bool PermitWatches::announces_admission(WatchId id, const WatchNotice& notice) const {
  return find_event(id, notice, Event::Type::erase, requests_.gate_key()) != nullptr ||
         find_event(id, notice, Event::Type::erase, requests_.zone_key()) != nullptr;
}

const Event* PermitWatches::find_event(WatchId id, const WatchNotice& notice, Event::Type type,
                                       const std::string& key) const {
  if (id != session::kFollowed || !follows_admissions_) return nullptr;
  const auto found = std::ranges::find_if(
      notice.events, [&](const Event& event) { return event.type == type && event.kv.key == key; });
  return found == notice.events.end() ? nullptr : &*found;
}

void PermitWatches::watch_all(Instant now, const Reading& seen, const Obstacle& obstacle,
                              bool may_be_at_gate) {
  constexpr WatchId kLimit{2}, kGateKey{3}, kTimers{4};
  constexpr Duration kUnwatchedLimitMax = std::chrono::milliseconds(100);
  const auto watch_if = [&](bool is_needed, WatchId id, Watch wanted) {
    is_needed ? watch(id, std::move(wanted), seen.revision) : stop(id);
  };
  const bool all = mode_ == Mode::all_own_watches;
  const bool needs_limit = obstacle.kind == Obstacle::Kind::limit;
  // Switch to Mode::all_own_watches soon, because only that mode notices a raised limit.
  if (needs_limit && !all) fast_path_end_ = std::min(fast_path_end_, now + kUnwatchedLimitMax);
  watch_ahead(seen, obstacle);
  if (all && seen.level != Level::outside) {
    watch(kOwnKey, {.key = requests_.waiter_key(seen.level)}, seen.revision);
  }
  // A request of ours that timed out might still add our key to the global queue, where it would
  // block other waiters. Watch that key, so that we notice if it appears.
  watch_if(may_be_at_gate && seen.level == Level::zone, kGateKey, {.key = requests_.gate_key()});
  const Keys& keys = requests_.keys();
  watch_if(all && needs_limit, kLimit, {.key = keys.limit});
  // The first waiter must notice when a holder misses its deadline, in order to count the failure.
  watch_if(all && needs_limit && !seen.timers.empty() && obstacle.recheck_at != Instant::max(),
           kTimers, {.key = keys.timers, .range_end = prefix_end(keys.timers), .no_put = true});
}

bool PermitWatches::on_notice(WatchId id, const WatchNotice& notice, std::int64_t read_revision) {
  using Kind = WatchNotice::Kind;
  if (id == session::kFollowed && !following_) return false;
  if (notice.kind == Kind::compacted || notice.kind == Kind::failed) {
    stop(id);
    return true;
  }
  if (notice.kind == Kind::progress || notice.revision <= read_revision) return false;
  // If the session's watch started after our read, it may have missed a release. So read again.
  if (notice.kind == Kind::created) return id == session::kFollowed;
  event_revision_ = std::max(event_revision_, notice.revision);
  return true;
}

bool PermitWatches::give_up_if_late(WatchId id, const WatchNotice& notice,
                                    std::int64_t read_revision) {
  if (id != kAhead || notice.kind != WatchNotice::Kind::created) return false;
  if (mode_ == Mode::all_own_watches || notice.revision <= read_revision) return false;
  mode_ = Mode::session_watch;
  return true;
}

void PermitWatches::watch(WatchId id, Watch watch, std::int64_t after) {
  // Keep an existing watch on the same key, because that watch has missed no events.
  const std::pair range(watch.key, watch.range_end);
  if (std::exchange(watched_keys_[id], range) == range) return;
  watch.start_revision = after + 1;
  watch.seen_revision = after;
  actions_.emplace_back(session::StartWatch{id, std::move(watch)});
}

void PermitWatches::stop(WatchId id) {
  if (watched_keys_.erase(id) > 0) actions_.emplace_back(session::StopWatch{id});
}

void PermitWatches::stop_following() {
  follows_admissions_ = false;
  if (std::exchange(following_, false)) actions_.emplace_back(session::StopFollowing{});
}

void PermitWatches::stop_all() {
  stop_following();
  while (!watched_keys_.empty()) stop(watched_keys_.begin()->first);
}

}  // namespace conclave::semaphore
