#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "conclave/semaphore/admitter.h"
#include "conclave/store/store.h"

namespace conclave::semaphore {

// Decides the cases in which a contender does not simply wait for its turn in the queue. Both
// functions return nullopt if the contender should go on with the plain algorithm.
class QueueBypass {
 public:
  QueueBypass(const PermitConfig& config, PermitRequests& requests, Admitter& admitter)
      : config_(config), requests_(requests), admitter_(admitter) {}

  // Admits a new contender directly if there is room and nobody waits, and handles a holder that
  // has the same id.
  std::optional<Step> on_arrival(const Reading& seen, Request::Kind last_request,
                                 std::int64_t now_ms);
  // Lets try_acquire() wait behind older waiters if there is room for all of them. If the queue
  // does not move, its first waiter may be dead, so try_acquire() goes ahead after a while.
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
// that the waiter last read, and sends the admission without reading the store again.
class ReleaseShortcut {
 public:
  ReleaseShortcut(const PermitConfig& config, const PermitRequests& requests, Admitter& admitter)
      : config_(config), requests_(requests), admitter_(admitter) {}

  // Call this when the contender is first in the queue, and only lacks room.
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
