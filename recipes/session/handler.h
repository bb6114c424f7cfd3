#pragma once

#include <functional>
#include <optional>
#include <stop_token>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"

namespace conclave {

// The callback through which an async_ call delivers its result. Such a call returns at once, and
// occupies no thread while it waits. session/asio.h adapts these calls to Boost.Asio and co_await.
//
// Caveats. A handler runs on the client's loop thread, which also renews the sessions, so it must
// be quick and must not throw. A call may still succeed after you have requested a stop.
//
// The library never blocks the loop thread. In a handler or a lost() callback:
//
//   async_ calls, and calls that never block   work as usual
//   destructors, including the Client's        finish their work in the background
//   release, resign, withdraw, leave, close    finish in the background, and return unknown_outcome
//   commit_and_release()                       finishes in the background, returns unknown_outcome
//   next() and wait()                          return a result that is ready, or else fail as below
//   all other blocking calls                   fail with invalid_argument; lock() etc. throw
//
// In these cases, unknown_outcome and invalid_argument have the reason ErrorReason::would_deadlock.
//
// While a handler blocks, no session is renewed and no other handler runs. Blocking calls on other
// threads still return when they time out or are stopped, with ErrorReason::loop_blocked.
//
// The handler is called exactly once, with the result that the blocking call would return. Closing
// the Session or destroying the Client ends a wait with session_lost. Destroying an Observer or a
// Directory ends its waits with cancelled. A Mutex, Election or Semaphore may be destroyed during
// the wait. The handler runs inside the async_ call only in a forked child, or after the Client has
// been destroyed. In those two cases, the handler gets invalid_argument.
//
//   mutex.async_acquire({.stop = stop}, [](Result<Lock> lock) {
//     if (lock) hand_to_a_worker(*std::move(lock));
//   });
template <class T>
using Handler = std::function<void(Result<T>)>;

struct AsyncOptions {
  std::stop_token stop{};  // a stop request ends the wait with cancelled
  // The wait fails with timed_out at this time. If the time has already passed, a lock or an
  // election is tried once, without waiting.
  std::optional<Instant> deadline{};
};

}  // namespace conclave
