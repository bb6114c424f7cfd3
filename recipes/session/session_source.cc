#include "conclave/session/session_source.h"

#include <algorithm>
#include <chrono>
#include <string>

#include "conclave/base/os/random_seed.h"
#include "conclave/machine/own_thread.h"
#include "conclave/machine/wait_until.h"
#include "conclave/session/kept_keys.h"
#include "conclave/session/turn/claim.h"
#include "conclave/store/caller_runs.h"
#include "conclave/store/patience.h"

namespace conclave::session {
namespace {

using machine::if_alive;

constexpr Duration kPauseAfterFailure = std::chrono::seconds(1);

}  // namespace

std::shared_ptr<SessionSource> SessionSource::make(Core first,
                                                   std::optional<SessionConfig> reopen_with) {
  auto source = std::make_shared<SessionSource>(std::move(first), reopen_with);
  if (reopen_with) {
    caller_runs::post_to_own_thread(source->executor(),
                                    [source] { source->follow(source->first_); });
  }
  return source;
}

SessionSource::SessionSource(Core first, std::optional<SessionConfig> reopen_with)
    : first_(std::move(first)),
      reopen_with_(reopen_with),
      async_waits_(std::make_shared<machine::WaitList>(executor())),
      latest_(first_) {}

SessionSource::Core SessionSource::latest() const {
  if (!reopen_with_) return first_;
  // In a forked child, a thread that exists only in the parent may have locked the mutex.
  if (!executor().runs_here() && !executor().shutdown_token().stop_requested()) return first_;
  const std::lock_guard lock(mutex_);
  return latest_;
}

SessionSource::Core SessionSource::stop_reopening() {
  // In a forked child, a thread that exists only in the parent may have locked the mutex.
  if (!reopen_with_ || !executor().runs_here()) return first_;
  {
    const std::lock_guard lock(mutex_);
    is_closed_ = true;
  }
  changed_.notify_all();
  caller_runs::post_to_own_thread(executor(), [self = shared_from_this()] {
    if (const Core opening = std::exchange(self->opening_, nullptr)) {
      opening->close(closed_session_error(), [opening](const Result<void>&) {});
    }
    self->wake();
  });
  return latest();
}

KeptKeys& SessionSource::kept_keys() {
  if (!kept_keys_) kept_keys_ = std::make_shared<KeptKeys>(latest(), is_lasting());
  return *kept_keys_;
}

std::optional<Result<SessionSource::Core>> SessionSource::outcome(const SessionWait& limits) const {
  const InPause in_pause = limits.in_pause;
  if (is_closed_) return Result<Core>(closed_session_error());
  if (executor().shutdown_token().stop_requested()) return Result<Core>(destroyed_client_error());
  if (latest_->valid()) {
    const bool is_paused = executor().now() < std::max(usable_at_, limits.paused_until);
    if (in_pause == InPause::ignore || !is_paused) return Result<Core>(latest_);
    if (in_pause == InPause::wait) return std::nullopt;
    return Result<Core>(Error{Errc::would_block, "former holders are being given time to stop"});
  }
  if (!open_error_ || is_transient(open_error_->code)) return std::nullopt;
  if (machine::is_store_full(*open_error_) && in_pause != InPause::fail) return std::nullopt;
  return Result<Core>(*open_error_);
}

Error SessionSource::error_of_ended_wait(InPause in_pause, bool was_cancelled,
                                         Duration waited) const {
  if (was_cancelled) return {Errc::cancelled, "the wait was cancelled"};
  if (is_blocked(executor())) {
    return no_reply_error(executor(), /*has_begun=*/false, /*is_write=*/false);
  }
  if (in_pause == InPause::ignore) return {Errc::timed_out, "no change in time"};
  if (open_error_ && machine::is_store_full(*open_error_)) return *open_error_;
  if (latest_->valid()) {
    return {Errc::timed_out, "the wait timed out while former holders were given time to stop"};
  }
  const std::string why = open_error_ ? open_error_->message : "no answer from the cluster";
  return error_of_wait({Errc::unavailable, "no new session has opened yet: " + why}, waited);
}

Result<SessionSource::Core> SessionSource::wait_for_session(const SessionWait& limits) {
  if (!executor().runs_here()) return forked_child_error();
  if (machine::is_own_thread(executor())) return own_thread_error();
  const InPause in_pause = limits.in_pause;
  const std::stop_callback on_shutdown(executor().shutdown_token(), [this] {
    const std::lock_guard guard(mutex_);
    changed_.notify_all();
  });
  std::unique_lock lock(mutex_);
  std::optional<Result<Core>> result = outcome(limits);
  if (result) return *std::move(result);
  const Instant began = executor().now();
  machine::wait_until(executor(), changed_, lock, limits.stop, limits.deadline,
                      [&] { return (result = outcome(limits)).has_value(); });
  const Duration waited = executor().now() - began;
  if (!result) {
    result = Result<Core>(error_of_ended_wait(in_pause, limits.stop.stop_requested(), waited));
  }
  lock.unlock();
  caller_runs::post_to_own_thread(
      executor(), if_alive(*this, [this, in_pause, waited] { count_wait(in_pause, waited); }));
  return *std::move(result);
}

void SessionSource::async_wait_for_session(const SessionWait& limits, Handler<Core> done) {
  const auto self = shared_from_this();
  const Instant began = executor().now();
  const InPause in_pause = limits.in_pause;
  const auto finish = [self, in_pause, began, done = std::move(done)](Result<Core> result) {
    self->count_wait(in_pause, self->executor().now() - began);
    done(std::move(result));
  };
  machine::ChangeWait wait{.stop = limits.stop, .deadline = limits.deadline};
  wait.attempt = [self, limits, finish] {
    std::unique_lock lock(self->mutex_);
    const std::optional<Result<Core>> result = self->outcome(limits);
    lock.unlock();
    if (result) finish(*result);
    return result.has_value();
  };
  wait.fail = [self, in_pause, began, finish](const Error& error) {
    Executor& executor = self->executor();
    if (executor.shutdown_token().stop_requested()) return finish(destroyed_client_error());
    std::unique_lock lock(self->mutex_);
    Error why =
        self->error_of_ended_wait(in_pause, error.code == Errc::cancelled, executor.now() - began);
    lock.unlock();
    finish(std::move(why));
  };
  executor().post([self, wait = std::move(wait)] { self->async_waits_->add(wait); });
}

void SessionSource::count_wait(InPause in_pause, Duration waited) const {
  if (in_pause == InPause::ignore) return;
  Monitor* monitor = first_->store().monitor();
  if (monitor != nullptr) monitor->count_wait(waited, /*was_granted=*/false);
}

// Returns true if the failed acquisition should be retried. The store may have been wiped or
// restored, so the retry waits for requeue_delay() to let former holders stop.
//
// After not_held, only this wait pauses: one deleted key says nothing about other names. A wipe
// deletes the lease along with the key, so any other acquisition fails with session_lost and
// pauses.
bool SessionSource::prepare_retry(const Core& session, const Error& error, SessionWait& limits) {
  if (error.code != Errc::session_lost && error.code != Errc::not_held) return false;
  if (error.reason == ErrorReason::session_closed) return false;
  const Instant usable_at = executor().now() + requeue_delay(reopen_with_.value().ttl);
  {
    const std::lock_guard lock(mutex_);
    // If a new session has opened meanwhile, on_opened() has already started the pause.
    if (session != latest_) return true;
    (error.code == Errc::not_held ? limits.paused_until : usable_at_) = usable_at;
  }
  const auto task = [this, session, error, usable_at] {
    wake_at(usable_at);
    if (error.code != Errc::session_lost || !session->valid()) return;
    const bool went_back = error.reason == ErrorReason::store_replaced;
    const ErrorReason reason = went_back ? ErrorReason::store_replaced : ErrorReason::lease_gone;
    session->close({Errc::session_lost, error.message, reason}, [session](const Result<void>&) {});
  };
  caller_runs::post_to_own_thread(executor(), if_alive(*this, task));
  return true;
}

void SessionSource::wake_at(Instant when) {
  executor().run_at(when, if_alive(*this, [this] { wake(); }));
}

void SessionSource::wake() {
  // Notify under the mutex. Otherwise a waiter that is about to sleep could miss the wake-up.
  const std::lock_guard lock(mutex_);
  changed_.notify_all();
  async_waits_->wake();
}

bool SessionSource::is_closed() const {
  const std::lock_guard lock(mutex_);
  return is_closed_ || executor().shutdown_token().stop_requested();
}

void SessionSource::follow(const Core& session) {
  if (session->is_lost()) return open_after(Duration(0));
  session->enlist(shared_from_this());
}

void SessionSource::on_session_lost(const Error&) {
  open_after(Duration(0));
}

void SessionSource::open_after(Duration pause) {
  if (is_closed()) return;
  const auto open = [this] {
    if (is_closed()) return;
    opening_ = std::make_shared<SessionCore>(first_->store(), reopen_with_.value(), random_seed());
    opening_->open(if_alive(*this, [this](const Result<void>& opened) { on_opened(opened); }));
  };
  executor().run_at(executor().now() + pause, if_alive(*this, open));
}

void SessionSource::on_opened(const Result<void>& opened) {
  // Start the pause only now: other holders may not notice their lost locks until an outage ends.
  const Instant usable_at = executor().now() + requeue_delay(reopen_with_.value().ttl);
  std::unique_lock lock(mutex_);
  // No cleanup is needed here, because stop_reopening() has posted a task that closes `opening_`.
  if (is_closed_) return;
  if (!opened) {
    open_error_ = opened.error();
    lock.unlock();
    wake();
    return open_after(refusal_.pause(executor().now(), opened.error(), kPauseAfterFailure));
  }
  open_error_.reset();
  usable_at_ = usable_at;
  const Core former = std::exchange(latest_, opening_);
  lock.unlock();
  // Revoke the old session's lease again, because the first attempt probably failed in an outage.
  // Otherwise the keys on that lease could block other waiters for a whole TTL.
  revoke(former->lease());
  if (kept_keys_) kept_keys_->move_to(opening_);
  follow(std::exchange(opening_, nullptr));
  wake();
  wake_at(usable_at);
}

void SessionSource::revoke(LeaseId lease) {
  const auto on_response = [this, lease](const Result<void>& revoked) {
    if (revoked || !is_transient(revoked.error().code)) return;
    executor().run_at(executor().now() + kPauseAfterFailure, if_alive(*this, [this, lease] {
                        if (!is_closed()) revoke(lease);
                      }));
  };
  first_->store().revoke(lease, executor().now() + kRequestTimeout, if_alive(*this, on_response));
}

}  // namespace conclave::session
