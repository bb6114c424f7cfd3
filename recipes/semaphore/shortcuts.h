#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "conclave/semaphore/admitter.h"
#include "conclave/store/store.h"

namespace conclave::semaphore {

// Handles the cases in which a caller can get a permit, or fail, without waiting in the queue as
// usual. Both functions return nullopt if the caller should go on with the normal algorithm.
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

 private:
  static Obstacle no_room(const StoredLimit& limit);
  bool has_room_after_waiters(const Reading& seen, const StoredLimit& limit) const;

  const PermitConfig& config_;
  PermitRequests& requests_;
  Admitter& admitter_;
  std::string oldest_ticket_{};
  Instant oldest_since_{};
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
