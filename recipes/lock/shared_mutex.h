#pragma once

#include <chrono>
#include <concepts>
#include <memory>
#include <stop_token>
#include <string>
#include <utility>

#include "conclave/base/clock.h"
#include "conclave/base/lifetime.h"
#include "conclave/base/result.h"
#include "conclave/base/timeout.h"
#include "conclave/lock/mutex.h"

namespace conclave {

// A lock that a writer or a reader holds on a SharedMutex. session/holding.h documents the methods.
// Each reader has its own fencing token. The token is higher than every earlier writer's token, and
// lower than every later writer's token.
class [[nodiscard]] ReadWriteLock : private Holding {
 public:
  using Holding::async_lost;
  using Holding::async_release;
  using Holding::fence;
  using Holding::heartbeat;
  using Holding::key;
  using Holding::lost;
  using Holding::valid;
  using Holding::valid_until;
  using Holding::why_lost;

  bool shared() const { return shared_; }

  // A writer's guards and transactions fail once the writer has called downgrade(). This keeps a
  // delayed write from taking effect while readers hold the lock. After a commit() has ended with
  // unknown_outcome, your next write through txn() makes older guards fail too: call guard() again.
  Guard guard() const;
  GuardedTxn txn() const;

  // Turns a writer into a reader, without letting another writer in between. Readers that are next
  // in the queue get the lock too. There is no upgrade, since two upgrading readers would deadlock.
  // Blocks for at most `timeout`. No other thread may use this object during the call.
  //
  // shared() becomes true even if the call fails. not_held means that the lock is lost. After
  // unavailable, unknown_outcome or resource_exhausted, retry, or other readers may stay blocked.
  Result<void> downgrade(Timeout timeout = std::chrono::seconds(5));

  // Releases the lock. It blocks and fails as Lock::release() does.
  Result<void> release(Timeout timeout = std::chrono::seconds(5)) { return give_back(timeout); }

 private:
  friend class locks::Acquirable<ReadWriteLock>;
  ReadWriteLock(std::shared_ptr<session::Claim> turn, bool shared)
      : Holding(std::move(turn)), shared_(shared) {}

  bool shared_;
};

// A distributed lock that either one writer or any number of readers can hold.
//
// SharedMutex gives the same guarantees as Mutex (mutex.h), and uses the same queue. A Mutex of the
// same name counts as a writer, as do etcdctl, Go's concurrency package, v3lock and earlier
// releases of this library. The lock is fair, so nobody starves: a reader waits for all earlier
// writers, and a writer waits for all earlier readers and writers. acquire(), lock() and the other
// calls of basic_mutex.h take the lock as a writer.
//
// Caveats. A reader that acquires the lock a second time cannot get it if a writer has queued in
// between. After lock_shared() that is an error, and after acquire_shared() a deadlock; see
// mutex.h. Acquiring gets slower as the number of readers grows, because a new reader fetches the
// keys of all readers that have queued since the last writer.
//
// Any thread may call the methods. The Session should outlive the SharedMutex.
//
//   #include <shared_mutex>
//
//   SharedMutex schema(session, "schema");
//   {
//     std::shared_lock reading(schema);
//     run_report();
//   }
//   Result<ReadWriteLock> lock = schema.acquire(stop);
//   if (!lock) return lock.error();
//   migrate(lock->fence());
//   if (lock->downgrade()) verify();
class SharedMutex : public locks::Lockable<ReadWriteLock> {
 public:
  SharedMutex(Session& session, std::string name, MutexOptions options = {});

  // These acquire the lock as a reader. try_acquire_shared() returns would_block if a writer holds
  // or waits for the lock.
  Result<ReadWriteLock> acquire_shared(const AcquireOptions& options = {}) {
    return readers_.acquire(options);
  }
  Result<ReadWriteLock> acquire_shared(const std::convertible_to<std::stop_token> auto& stop) {
    return readers_.acquire(stop);
  }
  Result<ReadWriteLock> try_acquire_shared() { return readers_.try_acquire(); }
  Result<ReadWriteLock> try_acquire_shared_until(Instant deadline,
                                                 const std::stop_token& stop = {}) {
    return readers_.try_acquire_until(deadline, stop);
  }
  Result<ReadWriteLock> try_acquire_shared_for(Timeout timeout, const std::stop_token& stop = {}) {
    return readers_.try_acquire_for(timeout, stop);
  }
  void async_acquire_shared(AsyncOptions options, Handler<ReadWriteLock> done) {
    readers_.async_acquire(std::move(options), std::move(done));
  }

  // The methods that std::shared_lock calls. On an error they throw Failure.
  void lock_shared() { hold(acquire_shared().value()); }
  bool try_lock_shared() { return hold(try_acquire_shared()); }
  bool try_lock_shared_for(Timeout timeout) { return hold(try_acquire_shared_for(timeout)); }
  template <class Clock, class Length>
  bool try_lock_shared_until(const std::chrono::time_point<Clock, Length>& deadline) {
    return try_lock_shared_for(Timeout::until(deadline));
  }
  void unlock_shared() noexcept { unlock(); }

  // Returns the handle of the lock that this thread took with lock(), lock_shared() or a try_lock
  // call. Use it for fence(), txn() or downgrade(). Either unlock method releases the lock, even
  // after a downgrade. Aborts the process if this thread holds no such lock.
  using Lockable::held;

 private:
  locks::Acquirable<ReadWriteLock> readers_;
};

}  // namespace conclave
