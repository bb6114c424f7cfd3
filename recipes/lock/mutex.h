#pragma once

#include <chrono>
#include <map>
#include <memory>
#include <mutex>
#include <stop_token>
#include <string>
#include <thread>
#include <utility>

#include "conclave/base/clock.h"
#include "conclave/base/lifetime.h"
#include "conclave/base/result.h"
#include "conclave/base/timeout.h"
#include "conclave/session/fence.h"
#include "conclave/session/holding.h"
#include "conclave/session/queue.h"
#include "conclave/session/session.h"

namespace conclave {

namespace session {
struct TurnConfig;
}

// A held lock. session/holding.h has its fence(), valid(), lost(), guard() and txn(), and says what
// they cannot do: only txn() and fences exclude a holder that was paused for longer than its
// session's TTL.
class [[nodiscard]] Lock : public Holding {
 public:
  // Lets the next one in. Waits until the store has acknowledged, `timeout` at most. The key is
  // removed only if it is the one this handle made. Calling it again does nothing and succeeds.
  // Errors, after each of which the lock is not held any more: not_held: it had been taken away
  // before. session_lost: the session ended first. unknown_outcome: no answer in time; the session
  // goes on removing the key in the background, and it goes with the lease at the latest.
  Result<void> release(Timeout timeout = std::chrono::seconds(5)) { return give_back(timeout); }

 private:
  friend class Mutex;
  explicit Lock(std::shared_ptr<session::Claim> turn) : Holding(std::move(turn)) {}
};

struct MutexOptions {
  // Describes why the lock is held. Waiters see the label, and list() shows it.
  std::string label{};
};

// A fair lock that all machines share: the first to ask is the first to get it.
// Its algorithm is in the source file recipes/session/turn/turn_machine.cc.
//
// Promises: two handles of one name are never both valid(), provided that clocks drift by less than
// the session's margin and no operator intervenes. Even without those conditions, txn() and
// resources that check fences reject a former holder's writes. An acquire that fails, is cancelled
// or times out leaves nothing behind: the session removes its key as soon as the store is
// reachable, or the key expires with the lease. A release wakes the first four waiters at most,
// however long the queue. etcdctl's lock, Go's concurrency.Mutex and v3lock share the
// queue of a Mutex with the same name. This library treats locks `a` and `a/b` as independent;
// etcdctl does not, since it counts any key below `a/` as a waiter.
//
// A short wait or hold does not watch its own key. So a waiter learns of a deleted key up to a
// second late, and a holder up to 25 ms after the grant; etcd can add 100 ms.
//
// Keep no data below the lock's name. Under the lock `deploy`, clients of this library pass over a
// key `deploy/state` without a lease. But etcdctl and Go's concurrency wait for it for ever, and
// whoever queues behind them waits, too. list() names such keys.
//
// shared_mutex.h has readers beside writers, multi_mutex.h several locks at once, detached_lock.h a
// lock that outlasts the process, and lock_list.h all locks of a store.
//
// Not recursive. If a thread has taken a lock with lock() or a try_lock call, and then waits for it
// without a deadline, the wait fails with refused and the reason would_deadlock. That also holds
// through another Mutex, a SharedMutex or a MultiMutex. But a thread that has a Lock from acquire()
// waits for itself, because that Lock may have moved to another thread.
//
// Threads may share a Mutex; each acquire is a contender of its own. Lifetime: the Session should
// outlive the Mutex; see session.h.
//
//   Mutex mutex(session, "deploy", {.label = "rollout 7"});
//   Result<Lock> lock = mutex.acquire(stop);
//   if (!lock) return lock.error();
//   auto done = lock->txn().then(Put{.key = "deployed", .value = "7"}).commit_and_release();
//   if (!done) return done.error();  // not_held: somebody else's turn, and nothing was written
class Mutex {
 public:
  // If the name is empty or begins with "+", every acquire fails with invalid_argument.
  Mutex(Session& session, std::string name, MutexOptions options = {});
  // For Conclave's own use: a lock among the keys of another recipe, which begin with "+".
  static Mutex of_recipe(Session& session, std::string name, MutexOptions options = {});
  Mutex(const Mutex&) = delete;
  Mutex& operator=(const Mutex&) = delete;

  const std::string& name() const CONCLAVE_LIFETIME_BOUND { return name_; }

  // Blocks until we hold the lock. During a store outage it keeps waiting for as long as the
  // session lives. After an error nothing is held and no key is left. Errors: cancelled: `stop` was
  // requested. session_lost: the session ended first. not_held: an operator deleted our key while
  // we waited. timed_out: the deadline passed. unavailable: a time-out of a second or more passed
  // without a response. permission_denied, resource_exhausted, refused: the store's error. However
  // near the deadline is, the store has a second to grant a free lock. If it does not answer, the
  // call takes up to half a second more, also after a stop, because it tries to remove its key. On
  // a lasting session (session.h), the wait goes on after the loss of its session or its key.
  Result<Lock> acquire(std::stop_token stop = {});
  Result<Lock> acquire(const AcquireOptions& options);
  // The same with a handler instead of a waiting thread; see session/handler.h.
  void async_acquire(AsyncOptions options, Handler<Lock> done);

  // Like acquire(), but returns would_block at once, without creating a key, if the lock has a
  // holder or a waiter. Costs one round trip, and waits up to 5 s for the response.
  Result<Lock> try_acquire();
  // Like acquire() with a deadline. If the deadline has already passed, it acts as try_acquire().
  // For a time of another clock, such as steady_clock, use try_acquire_for(Timeout::until(time)).
  Result<Lock> try_acquire_until(Instant deadline, std::stop_token stop = {});
  Result<Lock> try_acquire_for(Timeout timeout, std::stop_token stop = {});

  // For std::lock_guard and std::unique_lock (std TimedLockable). lock() throws Failure where
  // acquire() would return an error; the try_ calls do so too, but return false for would_block and
  // timed_out.
  //
  // To take several locks, use MultiMutex (multi_mutex.h) and not std::scoped_lock or std::lock().
  // Those give the first lock back whenever somebody is queued for the second, so they can starve.
  void lock();
  bool try_lock();
  template <class Rep, class Period>
  bool try_lock_for(const std::chrono::duration<Rep, Period>& timeout) {
    return lock_for(timeout);
  }
  template <class Clock, class Length>
  bool try_lock_until(const std::chrono::time_point<Clock, Length>& deadline) {
    return lock_for(Timeout::until(deadline));
  }
  // Waits a second at most. If the store has not answered by then, the session goes on removing the
  // key.
  void unlock() noexcept;

  // These concern the lock that this thread has taken with lock() or a try_lock call. On any other
  // thread, and in a callback of lost(), the first three concern the oldest such lock that is not
  // unlocked, and the guard fails. So give a helper thread a copy of the fence or the guard.
  // Without any lock, the fence is 0, valid() is false, and lost() has fired.
  Fence fence() const;
  bool valid() const;
  std::stop_token lost() const;
  Guard guard() const;
  GuardedTxn txn() const;

  // Holder and waiters, from one read at one revision. `store` may be a Client. Errors: those of a
  // read.
  static Result<QueueState> list(Store& store, const std::string& name);

  // For an operator: takes the lock from the holder with that fence, which may be one of several
  // readers, and from nobody else. It blocks until the holder has stopped, for one TTL at most; see
  // BreakOptions (session/queue.h). Errors: those of BreakOptions. not_held: that holder has gone
  // already. unknown_outcome, unavailable: list() again.
  static Result<void> break_holder(Store& store, const std::string& name, Fence holder,
                                   const BreakOptions& options = {});

 private:
  Mutex(Session& session, std::string name, MutexOptions options, bool is_of_recipe);
  session::TurnConfig turn_config() const;
  bool is_locked_here() const;
  bool lock_for(Timeout timeout);
  void hold(Lock lock);

  std::shared_ptr<session::SessionSource> session_;
  std::string name_;
  MutexOptions options_;
  bool is_of_recipe_;

  mutable std::mutex mutex_;
  // Keyed by the thread that called lock(). Two threads can have entries: one whose lock an
  // operator has broken, and the next holder.
  std::map<std::thread::id, Lock> held_;  // under mutex_
};

}  // namespace conclave
