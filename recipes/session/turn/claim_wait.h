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

// Waits for a Claim, for the public handles. Any thread may call them. Those named async_ take a
// completion handler instead of blocking; handler.h says where it runs.

// How long a try waits for the store's answer.
constexpr Duration kTryTimeout = std::chrono::seconds(5);

struct ClaimWait {
  std::stop_token stop{};  // ends the wait
  // The claim's machine keeps this deadline. The thread needs it if the executor is blocked.
  std::optional<Instant> deadline{};
  // wait_for() calls this on the waiting thread when it finds another contender ahead, whenever
  // that contender changes, and every `status_interval`. `stale`: it is time to read the queue
  // again. Returns the number of keys that the store has walked for that read. May be empty.
  std::function<std::int64_t(Duration waited, bool stale)> on_status{};
  std::chrono::milliseconds status_interval{5000};
  // Runs as a task if the claim is granted after its user has stopped waiting. Empty: release it.
  std::function<void()> give_back_unused{};
};

// How long a waiter goes by what it has read of a queue of so many keys. The time grows with the
// queue, so that what an idle waiter costs the store does not.
Duration status_lifetime(std::int64_t keys);

// The time between two reports of a waiter, for any `status_interval` that a user may give.
Duration status_pause(Timeout interval);

// The error for a thread that has run out of patience (store/patience.h) with a wait.
Error error_of_unanswered_wait(const SessionCore& session, bool was_cancelled);

// Starts the claim and blocks until it is granted. Errors: those with which its machine ends.
// An exception of `on_status` cancels the wait, and then passes through.
Result<void> wait_for(const std::shared_ptr<Claim>& claim, const ClaimWait& options);
// The claim's machine has to know the deadline, too.
void async_wait_for(std::shared_ptr<Claim> claim, AsyncOptions options, Claim::Done done);

// Blocks until the claim is given back, `timeout` at most.
Result<void> release(const std::shared_ptr<Claim>& claim, Duration timeout);
void async_release(const std::shared_ptr<Claim>& claim, Duration timeout, Claim::Done done);
// For destructors, and for unlock().
void release_quietly(const std::shared_ptr<Claim>& claim);

// Calls `done` with success once `host`, a SessionCore or a Claim, is lost. The wait keeps the host
// alive, since its handle may be destroyed meanwhile.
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
  // A host that ends cancels its waits, also if a loss has ended it.
  wait.fail = [host, done = std::move(done)](Error error) {
    const bool is_lost = host->is_lost() || host->executor().shutdown_token().stop_requested();
    done(is_lost ? Result<void>() : std::move(error));
  };
  executor.post([host, wait = std::move(wait)]() mutable { host->add_wait(std::move(wait)); });
}

}  // namespace conclave::session
