#include "conclave/session/turn/claim_wait.h"

#include <algorithm>
#include <atomic>
#include <optional>
#include <utility>

#include "conclave/base/check.h"
#include "conclave/machine/own_thread.h"
#include "conclave/session/await.h"
#include "conclave/session/planted_bugs.h"

namespace conclave::session {
namespace {

// One wait: first at the session's gate, then in the store. The gate or the claim keeps it alive.
class AsyncWait : public std::enable_shared_from_this<AsyncWait> {
 public:
  AsyncWait(std::shared_ptr<Claim> claim, Claim::Done done)
      : claim_(std::move(claim)), executor_(claim_->executor()), done_(std::move(done)) {}

  void begin(const AsyncOptions& options) {
    machine::mark_own_thread(executor_);
    if (options.stop.stop_requested()) return cancel();
    const auto task = machine::if_alive(*this, [this] { cancel(); });
    on_stop_.emplace(options.stop, [task, &executor = executor_] { executor.post(task); });
    if (options.deadline) {
      timer_ = executor_.run_at(*options.deadline, [self = shared_from_this()] {
        self->finish(Error{Errc::timed_out, "the wait timed out"});
      });
    }
    claim_->session().gate().enter([self = shared_from_this()] { self->start(); });
  }

 private:
  void start() {
    inside_gate_ = true;
    if (!done_) return leave_gate();
    started_ = true;
    const auto self = shared_from_this();
    // From here on the machine keeps the deadline. A claim that is stuck does not shut the gate.
    executor_.cancel(timer_);
    timer_ = executor_.run_at(executor_.now() + kRequestTimeout, [self] { self->leave_gate(); });
    claim_->start([self](Result<void> result) { self->finish(std::move(result)); },
                  [self] { self->leave_gate(); });
  }

  void cancel() {
    if (started_ && !CONCLAVE_PLANTED(cancel_only_answers)) return claim_->cancel();
    finish(Error{Errc::cancelled, "the wait was cancelled"});
  }

  void leave_gate() {
    executor_.cancel(std::exchange(timer_, 0));
    if (std::exchange(inside_gate_, false)) claim_->session().gate().leave();
  }

  void finish(Result<void> result) {
    on_stop_.reset();
    if (const Claim::Done done = std::exchange(done_, nullptr)) done(std::move(result));
    leave_gate();
  }

  std::shared_ptr<Claim> claim_;
  Executor& executor_;
  Claim::Done done_;
  std::optional<std::stop_callback<std::function<void()>>> on_stop_;
  Executor::TimerId timer_ = 0;
  bool inside_gate_ = false;
  bool started_ = false;
};

}  // namespace

Duration status_lifetime(std::int64_t keys) {
  constexpr std::int64_t kShortQueue = 64;
  if (keys <= kShortQueue) return Duration(0);
  return std::min<Duration>(keys * std::chrono::milliseconds(100), std::chrono::minutes(10));
}

Duration status_pause(Timeout interval) {
  return std::max<Duration>(interval.length(), std::chrono::milliseconds(1));
}

Result<void> wait_for(const std::shared_ptr<Claim>& claim, const ClaimWait& options) {
  Executor& executor = claim->executor();
  if (!executor.runs_here()) return forked_child_error();
  if (machine::is_own_thread(executor)) return machine::own_thread_error();
  const auto completion = std::make_shared<InlineReply<Result<void>>>(executor);
  const Instant started = executor.now();
  const auto moved = std::make_shared<std::atomic<bool>>(false);
  const bool tells = options.on_status != nullptr;
  caller_runs::run_or_post(claim->store(), [claim, completion, moved, tells] {
    claim->start([completion](Result<void> result) { completion->set(std::move(result)); },
                 [completion, moved, tells] {
                   if (!tells) return;
                   *moved = true;
                   completion->nudge();
                 });
  });
  const std::stop_callback on_stop(options.stop, [claim, &executor] {
    caller_runs::post_to_own_thread(executor, [claim] { claim->cancel(); });
  });
  if (options.on_status) {
    // The first nudge says that somebody else comes first.
    bool waiting = false;
    Instant stale_at = Instant::min();
    while (!completion->wait_for(waiting ? status_pause(options.status_interval)
                                         : Timeout::kLongest)) {
      waiting = true;
      const Instant now = executor.now();
      const bool stale = moved->exchange(false) || now >= stale_at;
      const std::int64_t keys = options.on_status(now - started, stale);
      if (stale) stale_at = now + status_lifetime(keys);
    }
  }
  return completion->wait();
}

void async_wait_for(std::shared_ptr<Claim> claim, AsyncOptions options, Claim::Done done) {
  Executor& executor = claim->executor();
  if (!executor.runs_here()) return done(forked_child_error());
  executor.post([wait = std::make_shared<AsyncWait>(std::move(claim), std::move(done)),
                 options = std::move(options)] { wait->begin(options); });
}

void async_release(const std::shared_ptr<Claim>& claim, Duration timeout, Claim::Done done) {
  CONCLAVE_CHECK(claim, "async_release() of a handle that was moved from");
  Executor& executor = claim->executor();
  if (!executor.runs_here()) return done(forked_child_error());
  claim->announce_release();
  executor.post([claim, timeout, &executor, done = std::move(done)]() mutable {
    machine::mark_own_thread(executor);
    claim->release(executor.now() + timeout, std::move(done));
  });
}

Result<void> release(const std::shared_ptr<Claim>& claim, Duration timeout) {
  // As when a handle is destroyed after its release().
  if (claim->is_released()) return {};
  Executor& executor = claim->executor();
  if (machine::is_own_thread(executor)) {
    async_release(claim, timeout, [](const Result<void>&) {});
    return machine::background_error("the release");
  }
  return await_inline<Result<void>>(claim->store(), [claim, timeout](Claim::Done done) {
    claim->release(claim->executor().now() + timeout, std::move(done));
  });
}

}  // namespace conclave::session
