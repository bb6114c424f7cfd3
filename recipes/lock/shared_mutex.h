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
#include "conclave/base/result.h"
#include "conclave/base/timeout.h"
#include "conclave/lock/mutex.h"
#include "conclave/session/handler.h"
#include "conclave/session/holding.h"

namespace conclave {

// A SharedMutex that is held, by a writer or a reader. session/holding.h has the calls. A reader's
// fence is higher than that of every earlier writer, and lower than that of every later one; the
// fences of readers that hold together differ.
class [[nodiscard]] ReadWriteLock : private Holding {
 public:
  using Holding::async_lost;
  using Holding::async_release;
  using Holding::fence;
  using Holding::key;
  using Holding::lost;
  using Holding::valid;
  using Holding::valid_until;
  using Holding::why_lost;

  bool shared() const { return shared_; }

  // Those that a writer has made fail after its downgrade, so that a write that is late cannot
  // arrive among readers.
  Guard guard() const;
  GuardedTxn txn() const;

  // Turns a writer into a reader, without letting another writer in between. The readers that wait
  // directly behind it get in. There is no way back: two readers would wait for each other. Blocks,
  // `timeout` at most; no other thread may use the handle meanwhile.
  //
  // Whatever it returns, the handle is a reader's afterwards. Errors: not_held: the lock is lost.
  // unavailable, unknown_outcome, resource_exhausted: other readers may still wait; call it again.
  Result<void> downgrade(Timeout timeout = std::chrono::seconds(5));

  // As Lock::release().
  Result<void> release(Timeout timeout = std::chrono::seconds(5)) { return give_back(timeout); }

 private:
  friend class SharedMutex;
  ReadWriteLock(std::shared_ptr<session::Claim> turn, bool shared)
      : Holding(std::move(turn)), shared_(shared) {}

  bool shared_;
};

// A lock for one writer or any number of readers, across all machines.
//
// Promises: those of Mutex (mutex.h), whose queue this is. A Mutex of the same name is a writer,
// and so are etcdctl, Go's concurrency, v3lock and earlier releases of this library. It is fair: a
// reader waits for every writer that has asked before it, and a writer for everybody who has. So
// neither starves.
//
// Caveats. A reader that acquires again waits for itself if a writer has asked in between. A reader
// that joins the queue reads the keys of all readers back to the nearest writer, so its cost grows
// with their number.
//
// Threads: any. Lifetime: as a Mutex.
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
class SharedMutex {
 public:
  SharedMutex(Session& session, std::string name, MutexOptions options = {});
  SharedMutex(const SharedMutex&) = delete;
  SharedMutex& operator=(const SharedMutex&) = delete;

  const std::string& name() const { return name_; }

  // As those of Mutex, for a writer.
  Result<ReadWriteLock> acquire(std::stop_token stop = {});
  Result<ReadWriteLock> acquire(const AcquireOptions& options);
  Result<ReadWriteLock> try_acquire();
  void async_acquire(AsyncOptions options, Handler<ReadWriteLock> done);

  // For a reader. A try returns would_block if a writer holds or waits.
  Result<ReadWriteLock> acquire_shared(std::stop_token stop = {});
  Result<ReadWriteLock> acquire_shared(const AcquireOptions& options);
  Result<ReadWriteLock> try_acquire_shared();
  void async_acquire_shared(AsyncOptions options, Handler<ReadWriteLock> done);

  // For std::unique_lock and std::shared_lock (std SharedTimedLockable). They throw as Mutex's do.
  void lock();
  bool try_lock() { return lock_for(false, Duration(0)); }
  template <class Rep, class Period>
  bool try_lock_for(const std::chrono::duration<Rep, Period>& timeout) {
    return lock_for(false, timeout);
  }
  template <class Clock, class Length>
  bool try_lock_until(const std::chrono::time_point<Clock, Length>& deadline) {
    return lock_for(false, Timeout::until(deadline));
  }
  void unlock() noexcept;

  void lock_shared();
  bool try_lock_shared() { return lock_for(true, Duration(0)); }
  template <class Rep, class Period>
  bool try_lock_shared_for(const std::chrono::duration<Rep, Period>& timeout) {
    return lock_for(true, timeout);
  }
  template <class Clock, class Length>
  bool try_lock_shared_until(const std::chrono::time_point<Clock, Length>& deadline) {
    return lock_for(true, Timeout::until(deadline));
  }
  void unlock_shared() noexcept { unlock(); }

  // The handle of the lock that this thread has taken with one of std's calls, for its fence(),
  // txn() and downgrade(). Either unlock call gives it back, whatever it is by then. Ends the
  // process if the thread has taken none.
  ReadWriteLock& held();

 private:
  // `options`: nullptr for a try.
  Result<ReadWriteLock> take(bool shared, const AcquireOptions* options);
  void take_async(bool shared, AsyncOptions options, Handler<ReadWriteLock> done);
  bool lock_for(bool shared, Timeout timeout);
  void hold(ReadWriteLock lock);

  std::shared_ptr<session::SessionCore> session_;
  std::string name_;
  MutexOptions options_;

  std::mutex mutex_;
  std::multimap<std::thread::id, ReadWriteLock> held_;  // under mutex_
};

}  // namespace conclave
