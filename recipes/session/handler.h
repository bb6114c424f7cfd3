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
// quick and must not throw. It may make async_ calls, and may destroy a handle, which is then
// released in the background. A call that would block there fails with invalid_argument, or ends
// the process as client.h says; release() starts the release and returns unknown_outcome. A stop
// can come too late: the handler then gets what it has waited for.
//
// The handler is called exactly once, with the result that the blocking call would return. Closing
// the Session ends its waits with session_lost; destroying an Observer or a Directory ends theirs
// with cancelled. The Mutex, Election or Semaphore may be destroyed while the wait goes on. Only in
// a forked child is the handler called within the async_ call, with invalid_argument.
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
