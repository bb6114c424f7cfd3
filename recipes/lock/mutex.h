#pragma once

#include <chrono>
#include <memory>
#include <string>
#include <utility>

#include "conclave/base/result.h"
#include "conclave/base/timeout.h"
#include "conclave/lock/basic_mutex.h"

namespace conclave {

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
  friend class locks::Acquirable<Lock>;
  Lock(std::shared_ptr<session::Claim> turn, std::shared_ptr<session::Level> level)
      : Holding(std::move(turn), std::move(level)) {}
};

struct MutexOptions {
  // Describes why the lock is held. Waiters see the label, and list() shows it.
  std::string label{};
};

// A fair lock that all machines share: the first to ask is the first to get it.
// basic_mutex.h documents acquire(), try_acquire(), lock() and the other calls that take it.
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
// Not recursive; recursive_mutex.h is. If a thread has taken a lock with lock() or a try_lock call,
// and then waits for it without a deadline, the wait fails with refused and the reason
// would_deadlock. That also holds through any other mutex of that name. But a thread that has a
// Lock from acquire() waits for itself, because that Lock may have moved to another thread.
//
// Threads may share a Mutex; each acquire is a contender of its own. Lifetime: the Session should
// outlive the Mutex; see session.h.
//
//   Mutex mutex(session, "deploy", {.label = "rollout 7"});
//   Result<Lock> lock = mutex.acquire(stop);
//   if (!lock) return lock.error();
//   auto done = lock->txn().then(Put{.key = "deployed", .value = "7"}).commit_and_release();
//   if (!done) return done.error();  // not_held: somebody else's turn, and nothing was written
class Mutex : public locks::Lockable<Lock> {
 public:
  // If the name is empty or begins with "+", every acquire fails with invalid_argument.
  Mutex(Session& session, std::string name, MutexOptions options = {});
  // For Conclave's own use: a lock among the keys of another recipe, which begin with "+".
  static Mutex of_recipe(Session& session, std::string name, MutexOptions options = {});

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
  Mutex(locks::Request request, Session& session) : Lockable(session, std::move(request)) {}
};

}  // namespace conclave
