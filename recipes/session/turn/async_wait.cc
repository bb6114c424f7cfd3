#include "conclave/session/turn/async_wait.h"

#include <functional>
#include <optional>
#include <stop_token>

#include "conclave/base/check.h"
#include "conclave/machine/own_thread.h"
#include "conclave/session/planted_bugs.h"
#include "conclave/session/turn/turn.h"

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

void async_wait_for(std::shared_ptr<Claim> claim, AsyncOptions options, Claim::Done done) {
  Executor& executor = claim->executor();
  if (!executor.runs_here()) return done(forked_child_error());
  executor.post([wait = std::make_shared<AsyncWait>(std::move(claim), std::move(done)),
                 options = std::move(options)] { wait->begin(options); });
}

void async_wait_for_turn(const std::shared_ptr<SessionCore>& session, TurnConfig config,
                         AsyncOptions options, Handler<std::shared_ptr<Claim>> done) {
  const Instant now = session->executor().now();
  if (options.deadline.value_or(Instant::max()) <= now) {
    config.only_if_free = true;
    options.deadline = now + kTryTimeout;
  }
  config.deadline = options.deadline.value_or(Instant::max());
  const std::shared_ptr<Claim> turn = make_turn(session, std::move(config));
  async_wait_for(turn, std::move(options),
                 [turn, done = std::move(done)](const Result<void>& granted) {
                   if (!granted) return done(granted.error());
                   done(turn);
                 });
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

}  // namespace conclave::session
