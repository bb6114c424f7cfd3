#pragma once

#include <chrono>
#include <concepts>
#include <map>
#include <memory>
#include <mutex>
#include <stop_token>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/base/lifetime.h"
#include "conclave/base/result.h"
#include "conclave/base/timeout.h"
#include "conclave/session/holding.h"
#include "conclave/session/queue.h"
#include "conclave/session/session.h"

// The methods that the mutexes have in common. Start with mutex.h.
namespace conclave::locks {

// The locks that a mutex acquires, and in which mode.
struct Request {
  std::vector<std::string> names{};
  std::string label{};
  bool is_shared = false;
  bool is_recursive = false;
  bool is_of_recipe = false;
};

// The calls that return a handle, which holds the lock until it is released or destroyed.
template <class Handle>
class Acquirable {
 public:
  Acquirable(Session& session, Request request)
      : session_(session.source()), request_(std::move(request)) {}

  // Blocks until we hold the lock. During a store outage it keeps waiting for as long as the
  // session lives. After an error nothing is held and no key is left. Errors: cancelled: `stop` was
  // requested. session_lost: the session ended first. not_held: an operator deleted our key while
  // we waited. timed_out: the deadline passed. unavailable: a time-out of a second or more passed
  // without a response. permission_denied, resource_exhausted, refused: the store's error. However
  // near the deadline is, the store has a second to grant a free lock. If it does not answer, the
  // call takes up to half a second more, also after a stop, because it tries to remove its key. On
  // a lasting session (session.h), the wait goes on after the loss of its session or its key.
  Result<Handle> acquire(const AcquireOptions& options = {}) { return take(&options); }
  Result<Handle> acquire(const std::convertible_to<std::stop_token> auto& stop) {
    return acquire({.stop = stop});
  }
  // Like acquire(), but calls a handler instead of blocking; see session/handler.h.
  void async_acquire(AsyncOptions options, Handler<Handle> done);

  // Like acquire(), but returns would_block at once, without creating a key, if the lock has a
  // holder or a waiter. Costs one round trip, and waits up to 5 s for the response.
  Result<Handle> try_acquire() { return take(nullptr); }
  // Like acquire() with a deadline. If the deadline has already passed, it acts as try_acquire().
  Result<Handle> try_acquire_until(Instant deadline, const std::stop_token& stop = {});
  Result<Handle> try_acquire_for(Timeout timeout, const std::stop_token& stop = {});

 protected:
  std::shared_ptr<session::SessionSource> session_;
  Request request_;

 private:
  // If `options` is null, this does not wait, like try_acquire().
  Result<Handle> take(const AcquireOptions* options);
  static Handle handle_of(std::shared_ptr<session::Claim> turn, const Request& request);
};

// Adds the calls that std::lock_guard and std::unique_lock need (std TimedLockable).
template <class Handle>
class Lockable : public Acquirable<Handle> {
 public:
  const std::string& name() const CONCLAVE_LIFETIME_BOUND { return this->request_.names.front(); }

  // lock() throws Failure where acquire() would return an error. The try_ calls also throw, but
  // return false for would_block and timed_out.
  //
  // To take several locks, use MultiMutex (multi_mutex.h) and not std::scoped_lock or std::lock().
  // Those release the first lock whenever somebody is queued for the second, so they can starve.
  void lock();
  bool try_lock() { return try_lock_for(Duration(0)); }
  bool try_lock_for(Timeout timeout);
  template <class Clock, class Length>
  bool try_lock_until(const std::chrono::time_point<Clock, Length>& deadline) {
    return try_lock_for(Timeout::until(deadline));
  }
  // Waits a second at most. If the store has not answered by then, the session goes on removing the
  // key.
  void unlock() noexcept;

  // These refer to the lock that this thread has taken with lock() or a try_lock call. On other
  // threads and in a callback of lost(), fence(), valid() and lost() refer to the oldest lock not
  // yet unlocked, and guard() and txn() fail. So give a helper thread a copy of the fence or guard.
  // Without any lock, the fence is 0, valid() is false, and lost() has fired.
  Fence fence() const;
  bool valid() const;
  std::stop_token lost() const;
  Guard guard() const;
  GuardedTxn txn() const;

 protected:
  Lockable(Session& session, Request request) : Acquirable<Handle>(session, std::move(request)) {}

  // Keeps the lock until this thread calls unlock(). Returns and throws as try_lock() does.
  bool hold(Result<Handle> lock);
  Handle& held() CONCLAVE_LIFETIME_BOUND;

 private:
  bool must_unlock_first() const;
  // Call these two under mutex_. Both may return null.
  const Handle* own_lock() const;
  const Handle* lock_in_question() const;

  mutable std::mutex mutex_;
  // Keyed by the thread that called lock(). Even an exclusive lock can have two entries: a holder
  // whose lock an operator has broken, and the next holder.
  std::multimap<std::thread::id, Handle> held_;  // under mutex_
};

}  // namespace conclave::locks
