#pragma once

#include <chrono>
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
  // How long the lock is held after acquire(), and after each renew(). From 1 s to a year.
  std::chrono::seconds ttl{0};
  std::string label{};
  bool shared = false;              // as a reader; see shared_mutex.h
  std::vector<std::string> also{};  // further locks under the same token; see multi_mutex.h
};

// A lock that no process holds: it stays until its token releases it or its TTL has passed. So one
// step of a pipeline can take it, and another, on another machine, give it back. A plain value.
//
// Caveats. Nobody is told when the lock expires or is broken: renew() before each step, and use
// `guard` or its fence for writes. The token is no secret: whoever can list the lock can make it.
// etcd starts the TTL anew when its leader changes, so a lock may stay longer there.
//
// It waits in the queue of Mutex (mutex.h), on the session's lease, and moves to a lease of its own
// only once it is held. So a waiter that dies holds up the others for the session's TTL only.
//
// Threads: any. `store` may be a Client.
//
//   using namespace std::chrono_literals;
//   Result<DetachedLock> lock = DetachedLock::acquire(session, "deploy", {.ttl = 30min});
//   if (!lock) return lock.error();
//   save(lock->token);
//   // Later, in any process:
//   return DetachedLock::release(client, "deploy", load());
struct [[nodiscard]] DetachedLock {
  std::string token;    // begins with the fence and a "-"
  Guard guard;          // of the first name
  Instant valid_until;  // by this machine's clock, unless somebody releases or breaks it

  // Blocks until the lock is held and detached. Errors: those of Mutex::acquire() and
  // try_acquire(); invalid_argument: a wrong TTL. unknown_outcome: the store stopped answering at
  // the last step; the session removes the lock, or else it expires after `ttl`.
  static Result<DetachedLock> acquire(Session& session, const std::string& name,
                                      const DetachOptions& options,
                                      const AcquireOptions& wait = {});
  static Result<DetachedLock> try_acquire(Session& session, const std::string& name,
                                          const DetachOptions& options);

  // The calls below act on all locks of the token; `name` is any of them. Each tries until
  // `timeout`. Errors: invalid_argument: that is no token. not_held: the token is stale, and
  // nothing has changed. refused: the lock is not detached. unavailable, unknown_outcome: call
  // again.

  // Starts the TTL anew, and returns the new `valid_until`. Works on a full store.
  static Result<Instant> renew(Store& store, const std::string& name, const std::string& token,
                               Timeout timeout = std::chrono::seconds(5));
  // Works on a full store. If another of the token's locks has been taken away, it releases those
  // that are left, and returns not_held.
  static Result<void> release(Store& store, const std::string& name, const std::string& token,
                              Timeout timeout = std::chrono::seconds(5));
  // Makes a writer a reader, as ReadWriteLock::downgrade() does.
  static Result<void> downgrade(Store& store, const std::string& name, const std::string& token,
                                Timeout timeout = std::chrono::seconds(5));
};

}  // namespace conclave
