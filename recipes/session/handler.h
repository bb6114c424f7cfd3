#pragma once

#include <functional>
#include <optional>
#include <stop_token>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"

namespace conclave {

// What the calls named async_… take instead of blocking. They return at once, and no thread waits
// for them, however many there are. session/asio.h adapts them to Boost.Asio and co_await.
//
// Caveats. A handler runs on the client's loop thread, which also renews the sessions: it must be
// quick and must not throw. A stop can come too late: the handler then gets what it has waited for.
//
// No call of the library waits on that thread, whether a handler or a lost() callback makes it:
//
//   async_ calls, and calls that never block   work as usual
//   destructors, also the Client's             finish their work in the background
//   release, resign, withdraw, leave, close    do so too, and return unknown_outcome
//   next() and wait()                          return what has come, or else fail as below
//   all other blocking calls                   fail with invalid_argument; std's lock calls throw
//
// Both errors have the reason ErrorReason::would_deadlock.
//
// While a handler blocks, no session is renewed and no other handler runs. Blocking calls on other
// threads still return at their timeout or stop, with the reason ErrorReason::loop_blocked.
//
// The handler is called exactly once, with the result that the blocking call would return. Closing
// the Session or destroying the Client ends its waits with session_lost; destroying an Observer or
// a Directory ends theirs with cancelled. The Mutex, Election or Semaphore may be destroyed while
// the wait goes on. The handler is called within the async_ call, with invalid_argument, only in a
// forked child or after the Client has been destroyed.
//
//   mutex.async_acquire({.stop = stop}, [](Result<Lock> lock) {
//     if (lock) hand_to_a_worker(*std::move(lock));
//   });
template <class T>
using Handler = std::function<void(Result<T>)>;

struct AsyncOptions {
  std::stop_token stop{};  // ends the wait with cancelled
  // Ends it with timed_out. For a lock or a leadership, one that has passed means a single try.
  std::optional<Instant> deadline{};
};

}  // namespace conclave
