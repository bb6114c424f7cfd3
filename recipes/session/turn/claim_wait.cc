#include "conclave/session/turn/claim_wait.h"

#include <algorithm>
#include <atomic>
#include <optional>
#include <utility>

#include "conclave/base/check.h"
#include "conclave/machine/own_thread.h"
#include "conclave/session/await.h"

namespace conclave::session {
namespace {

// One asynchronous acquisition. It waits for a slot in the session's EntryGate, which limits
// concurrent requests, and then starts the Claim. The pending callbacks keep this object alive.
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
      const Instant end = std::max(*options.deadline, executor_.now() + kFirstAttemptTime);
      timer_ = executor_.run_at(end, [self = shared_from_this()] {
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
    // Cancel the deadline timer, because the Claim enforces the deadline from now on. Free our
    // EntryGate slot after kRequestTimeout, so that a stuck request cannot block other waits.
    executor_.cancel(timer_);
    timer_ = executor_.run_at(executor_.now() + kRequestTimeout, [self] { self->leave_gate(); });
    claim_->start([self](Result<void> result) { self->finish(std::move(result)); },
                  [self] { self->leave_gate(); });
  }

  void cancel() {
    if (started_) return claim_->cancel();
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

// How long a release waits for the store if nobody receives its result, as in a destructor.
constexpr Duration kQuietTimeout = std::chrono::seconds(1);

// One blocking acquisition. If the claim is granted after the wait has failed or thrown, this class
// releases the claim.
class BlockingWait {
 public:
  BlockingWait(const std::shared_ptr<Claim>& claim, const ClaimWait& options)
      : claim_(claim), options_(options), executor_(claim->executor()) {}

  Result<void> run() {
    start();
    const std::stop_callback on_stop(options_.stop, [this] { cancel(); });
    try {
      return wait(/*reports_status=*/options_.on_status != nullptr);
    } catch (...) {
      cancel();
      if (wait(/*reports_status=*/false)) give_back(claim_, options_.give_back_unused);
      throw;
    }
  }

 private:
  struct Shared : Reply<Result<void>> {
    using Reply::Reply;
    std::atomic<bool> queue_moved = false;  // set when the waiter or holder ahead of us changes
  };

  static void give_back(const std::shared_ptr<Claim>& claim,
                        const std::function<void()>& custom_release) {
    caller_runs::post_to_own_thread(claim->executor(), [claim, custom_release] {
      machine::mark_own_thread(claim->executor());
      if (custom_release) return custom_release();
      claim->release(claim->executor().now() + kQuietTimeout, [](const Result<void>&) {});
    });
  }

  void start() {
    Claim::Done done = [claim = claim_, shared = shared_,
                        custom_release = options_.give_back_unused](const Result<void>& granted) {
      if (!shared->set(granted) && granted) give_back(claim, custom_release);
    };
    std::function<void()> waiting;
    if (options_.on_status) {
      waiting = [shared = shared_] {
        shared->queue_moved = true;
        shared->nudge();
      };
    }
    caller_runs::run_or_post(claim_->store(),
                             [claim = claim_, shared = shared_, done = std::move(done),
                              waiting = std::move(waiting)]() mutable {
                               if (shared->begin())
                                 claim->start(std::move(done), std::move(waiting));
                             });
  }

  // Any thread may call cancel().
  void cancel() {
    is_cancelled_ = true;
    caller_runs::post_to_own_thread(executor_, [claim = claim_] { claim->cancel(); });
    shared_->nudge();
  }

  Result<void> wait(bool reports_status) {
    // Allow extra time, because a failed acquisition deletes its keys before it reports the error.
    Patience patience(executor_, Claim::kRemovalGrace + Patience::kUsualSlack);
    const Instant end =
        std::max(options_.deadline.value_or(Instant::max()), started_ + kFirstAttemptTime);
    while (!shared_->is_answered()) {
      const Instant deadline = std::min(end, claim_->session().valid_until());
      std::optional<Duration> length =
          patience.next_wait(is_cancelled_ ? Instant::min() : deadline);
      if (!length) return give_up();
      if (reports_status && report_at_) length = std::min(*length, *report_at_ - executor_.now());
      shared_->sleep_for(*length);
      if (reports_status && !is_cancelled_ && !shared_->is_answered()) report_if_due();
    }
    return shared_->take();
  }

  void report_if_due() {
    const Instant now = executor_.now();
    const bool queue_moved = shared_->queue_moved.exchange(false);
    if (!queue_moved && now < report_at_.value_or(Instant::max())) return;
    const bool is_stale = queue_moved || now >= stale_at_;
    const std::int64_t keys = options_.on_status(now - started_, is_stale);
    if (is_stale) stale_at_ = now + status_lifetime(keys);
    report_at_ = executor_.now() + status_pause(options_.status_interval);
  }

  Result<void> give_up() {
    if (shared_->give_up() == PendingReply::State::answered) return shared_->take();
    const bool was_cancelled = is_cancelled_;
    cancel();
    return error_of_unanswered_wait(claim_->session(), was_cancelled);
  }

  const std::shared_ptr<Claim>& claim_;
  const ClaimWait& options_;
  Executor& executor_;
  const std::shared_ptr<Shared> shared_ = std::make_shared<Shared>(executor_);
  const Instant started_ = executor_.now();
  std::atomic<bool> is_cancelled_ = false;
  std::optional<Instant> report_at_;  // when to call on_status next; unset until we have to wait
  Instant stale_at_ = Instant::min();
};

}  // namespace

Error error_of_unanswered_wait(const SessionCore& session, bool was_cancelled) {
  if (was_cancelled) return {Errc::cancelled, "the wait was cancelled"};
  return session.why_lost().value_or(
      no_reply_error(session.executor(), /*has_begun=*/false, /*is_write=*/false));
}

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
  if (machine::is_own_thread(executor)) return own_thread_error();
  return BlockingWait(claim, options).run();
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
  if (claim->is_released()) return {};
  Executor& executor = claim->executor();
  if (machine::is_own_thread(executor)) {
    async_release(claim, timeout, [](const Result<void>&) {});
    return machine::background_error("the release");
  }
  const Instant deadline = executor.now() + timeout;
  const Result<void> released = await_giving_back(
      claim->store(),
      [claim, deadline](Claim::Done done) { claim->release(deadline, std::move(done)); }, deadline,
      Patience::kUsualSlack);
  // After an error, the executor may not have run release() yet. Make valid() return false now.
  if (!released) claim->announce_release();
  return released;
}

void release_quietly(const std::shared_ptr<Claim>& claim) {
  if (!claim || claim->is_released() || claim->release_announced()) return;
  const DestructorWait wait(claim->executor(), kQuietTimeout);
  static_cast<void>(release(claim, wait.timeout()));
}

}  // namespace conclave::session
