#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <utility>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/base/timeout.h"
#include "conclave/session/handler.h"
#include "conclave/session/turn/claim.h"

namespace conclave::session {

// Functions that acquire and release a Claim, which is one request for a lock, leadership or
// permit. Any thread may call them. The async_ forms do not block; see handler.h.

// How long try_acquire() waits for the store's response.
constexpr Duration kTryTimeout = std::chrono::seconds(5);

struct ClaimWait {
  std::stop_token stop{};
  // Must equal the ClaimMachine's deadline. wait_for() checks it too, as the executor may hang.
  std::optional<Instant> deadline{};
  // An optional progress callback, which runs on the waiting thread. It is called when we start to
  // wait, whenever the contender ahead of us changes, and every `status_interval`. It may cache its
  // read of the queue until `stale` is true. It returns the size of that read, in keys.
  std::function<std::int64_t(Duration waited, bool stale)> on_status{};
  std::chrono::milliseconds status_interval{5000};
  // Runs on the executor if the Claim is granted after the caller has stopped waiting. If this is
  // empty, the Claim is simply released.
  std::function<void()> give_back_unused{};
};

// Returns how long a waiter may cache its read of a queue that has `keys` keys. A longer queue
// costs more to read, so it is read less often. That keeps the load per waiter constant.
Duration status_lifetime(std::int64_t keys);

Duration status_pause(Timeout interval);

// Returns the error for a blocking call that gave up because the executor did not respond in time.
Error error_of_unanswered_wait(const SessionCore& session, bool was_cancelled);

// Starts `claim` and blocks until it is granted. Fails with the ClaimMachine's error, or with
// error_of_unanswered_wait() if the executor does not respond. Fails at once in a forked child or
// on the executor's thread. If `on_status` throws, this cancels the wait and rethrows.
Result<void> wait_for(const std::shared_ptr<Claim>& claim, const ClaimWait& options);
// Like wait_for(), but does not block. Give the claim's machine the same deadline as `options`.
void async_wait_for(std::shared_ptr<Claim> claim, AsyncOptions options, Claim::Done done);

// Releases the lock, leadership or permit, and blocks for at most `timeout`.
Result<void> release(const std::shared_ptr<Claim>& claim, Duration timeout);
void async_release(const std::shared_ptr<Claim>& claim, Duration timeout, Claim::Done done);
// Like release(), but waits only briefly and ignores errors. Destructors use it.
void release_quietly(const std::shared_ptr<Claim>& claim);

// Calls `done` with success once `host`, a SessionCore or a Claim, is lost. The wait holds a
// reference to `host`, because the user may destroy the Session or lock handle in the meantime.
template <class Host>
void async_wait_for_loss(const std::shared_ptr<Host>& host, AsyncOptions options,
                         Handler<void> done) {
  Executor& executor = host->executor();
  if (!executor.runs_here()) return done(forked_child_error());
  machine::ChangeWait wait{.stop = std::move(options.stop), .deadline = options.deadline};
  wait.attempt = [host, done] {
    if (host->is_lost()) done({});
    return host->is_lost();
  };
  // Report success if the wait was cancelled because `host` was lost or the executor shut down.
  wait.fail = [host, done = std::move(done)](Error error) {
    const bool is_lost = host->is_lost() || host->executor().shutdown_token().stop_requested();
    done(is_lost ? Result<void>() : std::move(error));
  };
  executor.post([host, wait = std::move(wait)]() mutable { host->add_wait(std::move(wait)); });
}

}  // namespace conclave::session
