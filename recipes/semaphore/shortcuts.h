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

  // Handles the first read. Takes a permit at once if one is free and nobody is waiting. If a
  // holder has the same id, takes over its permit if that is durable, and otherwise waits for it.
  std::optional<Step> on_arrival(const Reading& seen, Request::Kind last_request,
                                 std::int64_t now_ms);
  // Lets try_acquire() wait behind older waiters if there are enough permits for them and for us.
  // If the queue does not move, its first waiter may be dead, so we skip the queue after a while.
  std::optional<Step> try_behind_waiters(Instant now, const Reading& seen,
                                         const StoredLimit& limit);
  bool has_room_after_waiters(const Reading& seen, const StoredLimit& limit) const;

 private:
  static Obstacle no_room(const StoredLimit& limit);

  const PermitConfig& config_;
  PermitRequests& requests_;
  Admitter& admitter_;
  std::string oldest_ticket_{};
  Instant oldest_since_{};
};

// Saves requests on the way into a queue that the session has lately found busy. The contender does
// not check whether it could skip the queue. It even guesses its ticket from the latest revision
// that the session has seen, instead of reading the store. The entry then compares that no newer
// ticket is in the queue, so a guess never overtakes anybody.
class QuickEntry {
 public:
  QuickEntry(const PermitConfig& config, PermitRequests& requests, Admitter& admitter)
      : config_(config), requests_(requests), admitter_(admitter) {}

  Request first_request();
  // Returns the entry of a contender that has drawn its ticket, and has seen `seen`.
  Request entry(const Reading& seen) const;
  // Call this with each response. Returns nullopt if the normal algorithm can go on from `seen`.
  std::optional<Step> on_response(const Reading& seen, const Request& request,
                                  bool has_unanswered_entry);

 private:
  void remember(const Reading& seen, const Request& request);
  Step draw_again(const Reading& seen, bool has_unanswered_entry);

  const PermitConfig& config_;
  PermitRequests& requests_;
  Admitter& admitter_;
  std::optional<StoredLimit> assumed_limit_{};  // set while the outcome of a guess is unknown
};

// Decides when the session keeps a table of the holders, and when a contender cannot rely on it.
class HolderCache {
 public:
  HolderCache(const PermitConfig& config, const QueueBypass& bypass)
      : config_(config), bypass_(bypass) {}

  // Call this with each response. Returns true if the contender has to read the store again before
  // it decides. The table is then gone, so that read covers all holders.
  bool needs_full_read(const Reading& seen);

 private:
  const PermitConfig& config_;
  const QueueBypass& bypass_;
};

// Saves the first waiter one round trip after a release. It applies the watch's events to the state
// that the waiter last read, and tries to take the permit without reading the store again.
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
