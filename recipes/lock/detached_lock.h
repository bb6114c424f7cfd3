#pragma once

#include <chrono>
#include <concepts>
#include <stop_token>
#include <string>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/base/timeout.h"
#include "conclave/session/fence.h"
#include "conclave/session/queue.h"
#include "conclave/session/session.h"

namespace conclave {

struct DetachOptions {
  // How long the lock stays held after acquire() or renew(). The range is 1 s to one year.
  std::chrono::seconds ttl{0};
  std::string label{};
  bool shared = false;              // take the lock as a reader; see shared_mutex.h
  std::vector<std::string> also{};  // more locks to take with the same token; see multi_mutex.h
};

// A lock that outlives the process which took it. The lock stays held until its TTL expires or
// until any process, such as a later step of a pipeline, releases it with its token.
//
// Caveats. Nobody is notified when the lock expires or an operator removes it. So call renew()
// before each step, and protect writes with `guard` or its fence. The token is not a secret: anyone
// who can list the lock can derive it. etcd restarts the TTL when its Raft leader changes, so on
// etcd the lock may stay held for longer than its TTL.
//
// While the caller waits, it has a key on its session's lease, in the same queue as a Mutex
// (mutex.h). A crashed waiter therefore blocks the queue only until its session expires. Once the
// caller gets the lock, the key is moved to a new lease that has the lock's TTL.
//
// The struct is a plain value, and any thread may call its functions. `store` may be a Client.
//
//   using namespace std::chrono_literals;
//   Result<DetachedLock> lock = DetachedLock::acquire(session, "deploy", {.ttl = 30min});
//   if (!lock) return lock.error();
//   save(lock->token);
//   // Later, in any process:
//   return DetachedLock::release(client, "deploy", load());
struct [[nodiscard]] DetachedLock {
  std::string token;  // identifies this acquisition; begins with the fencing token and a "-"
  Guard guard;        // makes a transaction succeed only while this lock is held
  // The lock is held until this time on this host's clock, unless it is released or removed sooner.
  Instant valid_until;

  // Blocks until the lock is held and has moved to its own lease. Fails like Mutex::acquire() and
  // try_acquire(), or with invalid_argument if the TTL is out of range. If the cluster stops
  // responding during the move, the error is unknown_outcome. The caller's session then removes the
  // lock, or the lock expires after `ttl`.
  static Result<DetachedLock> acquire(Session& session, const std::string& name,
                                      const DetachOptions& options,
                                      const AcquireOptions& wait = {});
  static Result<DetachedLock> acquire(Session& session, const std::string& name,
                                      const DetachOptions& options,
                                      const std::convertible_to<std::stop_token> auto& stop) {
    return acquire(session, name, options, {.stop = stop});
  }
  static Result<DetachedLock> try_acquire(Session& session, const std::string& name,
                                          const DetachOptions& options);

  // A token can cover several locks. The calls below act on all of them, and `name` may be any one.
  // They retry until `timeout`; after unavailable or unknown_outcome, call again. Other errors:
  //   invalid_argument   the token is malformed
  //   refused            renew() or release() was called for a lock that is not detached
  //   not_held           the token no longer holds the lock, and nothing was changed

  // Restarts the TTL, and returns the new `valid_until`. This works even if the store is full.
  static Result<Instant> renew(Store& store, const std::string& name, const std::string& token,
                               Timeout timeout = std::chrono::seconds(5));
  // Releases the locks, even if the store is full. If one of the token's locks has already been
  // removed, the call releases the others and returns not_held.
  static Result<void> release(Store& store, const std::string& name, const std::string& token,
                              Timeout timeout = std::chrono::seconds(5));
  // Turns an exclusive lock into a shared lock, as ReadWriteLock::downgrade() does.
  static Result<void> downgrade(Store& store, const std::string& name, const std::string& token,
                                Timeout timeout = std::chrono::seconds(5));
};

}  // namespace conclave
