#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "conclave/semaphore/admitter.h"
#include "conclave/store/store.h"

namespace conclave::semaphore {

// Handles the cases in which a caller can get a permit, or fail, without waiting in the queue as
// usual. A result of nullopt means that the caller should go on with the normal algorithm.
class QueueBypass {
 public:
  QueueBypass(const PermitConfig& config, PermitRequests& requests, Admitter& admitter)
      : config_(config), requests_(requests), admitter_(admitter) {}

  // Handles the first read. If a permit is free and nobody is waiting, we take it at once. If a
  // holder has our id, we wait for it, or take over its permit if that permit has no lease.
  std::optional<Step> on_arrival(const Reading& seen, Request::Kind last_request,
                                 std::int64_t now_ms);
  // Decides what to do while other waiters are ahead. If the oldest waiter leaves a free permit
  // unused, it may be dead, so we overtake it after a delay. This requires enough free permits for
  // us and all waiters ahead. If there are too few, try_acquire() fails and acquire() waits.
  std::optional<Step> behind_waiters(Instant now, const Reading& seen);
  // Call this before each poll. If we are near the head of the queue, the poll then also reads all
  // holders and all waiters ahead (a "survey"), to detect a stalled waiter.
  void survey_if_near() {
    if (is_near_ && !config_.only_if_free) requests_.set_surveying(true);
  }
  void note_first() { is_near_ = false; }
  bool has_room_after_waiters(const Reading& seen, const StoredLimit& limit) const;

 private:
  struct Stall {
    std::string ticket;
    Instant since;
    std::int64_t revision = 0;  // the store's revision at `since`
    bool is_confirmed = false;
  };

  static Obstacle no_room(const StoredLimit& limit);
  Obstacle wait_behind(Instant now, const Reading& seen);
  void observe_oldest(Instant now, const Reading& seen, const StoredLimit& limit);

  const PermitConfig& config_;
  PermitRequests& requests_;
  Admitter& admitter_;
  std::optional<Stall> stall_{};
  std::int64_t older_count_ = 0;  // the number of waiters ahead of us at the latest read
  Instant older_count_since_{};
  bool is_near_ = false;  // we are near the front of the queue; see survey_if_near()
};

// Joins the queue with fewer requests if the session has recently found other waiters in it. A
// permit is then unlikely to be free, so we read only the limit and the waiter ahead of us.
class QuickEntry {
 public:
  QuickEntry(const PermitConfig& config, const PermitRequests& requests)
      : config_(config), requests_(requests) {}

  Request first_request() const;
  // Returns the request that joins the queue. Call PermitRequests::draw_ticket() first.
  Request entry(const Reading& seen) const;
  // Call this with each response. Returns nullopt if the normal algorithm can go on from `seen`.
  std::optional<Step> on_response(const Reading& seen, const Request& request);

 private:
  void remember(const Reading& seen, const Request& request);

  const PermitConfig& config_;
  const PermitRequests& requests_;
};

class HolderCache {
 public:
  HolderCache(const PermitConfig& config, const QueueBypass& bypass)
      : config_(config), bypass_(bypass) {}

  // Call this with each response. Returns true if the contender must read the store again before it
  // decides. In that case the cached table has been dropped, so the next read covers all holders.
  bool needs_full_read(const Reading& seen);

 private:
  const PermitConfig& config_;
  const QueueBypass& bypass_;
};

// Lets the first waiter take a released permit without reading the store again, which saves a round
// trip. It computes the current state by applying the watch's events to the waiter's last read.
class ReleaseShortcut {
 public:
  ReleaseShortcut(const PermitConfig& config, const PermitRequests& requests, Admitter& admitter)
      : config_(config), requests_(requests), admitter_(admitter) {}

  // Call this when the waiter is first in the queue, and is only waiting for a free permit.
  void arm(const Reading& seen, const StoredLimit& limit);
  void disarm() { seen_.reset(); }
  bool is_armed() const { return seen_.has_value(); }
  std::optional<Request> admit(const WatchNotice& notice, std::int64_t now_ms);

 private:
  const PermitConfig& config_;
  const PermitRequests& requests_;
  Admitter& admitter_;
  std::optional<Reading> seen_{};
};

}  // namespace conclave::semaphore
