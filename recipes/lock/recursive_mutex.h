#pragma once

#include <string>
#include <utility>

#include "conclave/lock/mutex.h"

namespace conclave {

// A reentrant lock: the thread that holds it may take it again. In other respects it is a Mutex
// (mutex.h), with the same queue, and with the calls of basic_mutex.h.
//
// Each acquisition is a level, and the lock is held until all levels are released, in any order. A
// nested acquisition sends no request. All levels have the same fence and the same heartbeat, and
// are lost together. After a loss, a nested acquisition fails with the error of why_lost(), so
// release all levels before you acquire again. While other levels remain, commit_and_release() is a
// commit() that also releases its own level.
//
// The owner is the thread that acquired the lock, even if a Lock moves to another thread. Threads
// that it starts wait like any other. The owner may take the lock again through any RecursiveMutex
// with the same name and Session. If it waits without a deadline through another Session or another
// kind of mutex, the wait fails with refused and the reason would_deadlock.
//
// Caveat: coroutines that share a thread would share the lock, so give them a Mutex.
//
//   RecursiveMutex account(session, "account-7");
//   const std::lock_guard outer(account);
//   Result<Lock> inner = account.acquire(stop);  // returns at once
//   if (!inner) return inner.error();
class RecursiveMutex : public locks::Lockable<Lock> {
 public:
  RecursiveMutex(Session& session, std::string name, MutexOptions options = {})
      : Lockable(
            session,
            {.names = {std::move(name)}, .label = std::move(options.label), .is_recursive = true}) {
  }

  // Deleted, because a recursive lock belongs to a thread, and a handler has no thread of its own.
  // NOLINTNEXTLINE(bugprone-derived-method-shadowing-base-method): to take it away
  void async_acquire(AsyncOptions options, Handler<Lock> done) = delete;
};

}  // namespace conclave
