#pragma once

#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <type_traits>
#include <utility>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/machine/wait_list.h"
#include "conclave/session/handler.h"
#include "conclave/session/session_core.h"
#include "conclave/store/lasting_refusal.h"

namespace conclave::session {

// What a wait for a session does during the pause that follows a loss.
enum class InPause : std::uint8_t {
  wait,
  fail,    // with would_block, as a try does
  ignore,  // for a caller that acquires nothing
};

struct SessionWait {
  std::stop_token stop{};
  std::optional<Instant> deadline{};
  InPause in_pause = InPause::wait;
};

inline InPause in_pause_for(bool only_if_free) {
  return only_if_free ? InPause::fail : InPause::wait;
}

// Gives each acquisition of a lock, a permit or a leadership the session on which it runs.
//
// The source of a plain Session always gives the same session. The source of a lasting Session
// opens a new session after each loss, and repeats the acquisitions that the loss has interrupted.
// It lets acquisitions use a new session only after requeue_delay().
//
// Threads: any thread may call the public methods. Lifetime: shared. A lasting source stays alive,
// and keeps opening sessions, until stop_reopening() is called or the client is destroyed.
class SessionSource final : public SessionMember,
                            public std::enable_shared_from_this<SessionSource> {
 public:
  using Core = std::shared_ptr<SessionCore>;

  // `first` has been opened. Later sessions get `reopen_with`; nullopt: there are no later ones.
  static std::shared_ptr<SessionSource> make(Core first, std::optional<SessionConfig> reopen_with);
  // Only for make().
  SessionSource(Core first, std::optional<SessionConfig> reopen_with);

  Executor& executor() const { return first_->executor(); }
  bool is_lasting() const { return reopen_with_.has_value(); }
  // Returns the session that was opened last, which may be lost. A forked child gets the first one.
  Core latest() const;
  // Ends all waits for a session. Returns the latest session, which the caller has to close.
  Core stop_reopening();

  // Returns the Result of `attempt(session)`, which blocks until it has acquired something.
  // `limits` must have the attempt's own stop token and deadline.
  template <class Attempt>
  std::invoke_result_t<Attempt, const Core&> acquire(const SessionWait& limits, Attempt attempt) {
    if (!reopen_with_) return attempt(first_);
    // Another thread may destroy the handles while this one waits.
    const auto keep_alive = shared_from_this();
    for (;;) {
      const Result<Core> session = wait_for_session(limits);
      if (!session) return session.error();
      auto result = attempt(*session);
      if (result || !prepare_retry(*session, result.error())) return result;
    }
  }

  // Like acquire(), for an `attempt(session, handler)` that does not block; see handler.h.
  template <class T, class Attempt>
  void async_acquire(const SessionWait& limits, Attempt attempt, Handler<T> done) {
    if (!reopen_with_) return attempt(first_, std::move(done));
    if (!executor().runs_here()) return done(forked_child_error());
    const auto call = std::make_shared<Call<T>>();
    call->limits = limits;
    call->attempt = std::move(attempt);
    call->done = std::move(done);
    // An executor that shuts down drops its tasks, which would leave the handler uncalled.
    call->on_shutdown.emplace(executor().shutdown_token(), [weak = std::weak_ptr(call)] {
      if (const auto waiting = weak.lock()) waiting->finish(destroyed_client_error());
    });
    continue_call(call);
  }

 private:
  // One async_acquire() of a lasting source, over all its attempts.
  template <class T>
  struct Call {
    void finish(Result<T> result) {
      if (const Handler<T> handler = std::exchange(done, nullptr)) handler(std::move(result));
    }

    SessionWait limits;
    std::function<void(const Core&, Handler<T>)> attempt;
    Handler<T> done;
    std::optional<std::stop_callback<Executor::Task>> on_shutdown;
  };

  template <class T>
  void continue_call(const std::shared_ptr<Call<T>>& call) {
    async_wait_for_session(call->limits, [self = shared_from_this(), call](Result<Core> session) {
      if (!session) return call->finish(session.error());
      call->attempt(*session, [self, call, core = *session](Result<T> result) {
        if (!result && self->prepare_retry(core, result.error())) return self->continue_call(call);
        call->finish(std::move(result));
      });
    });
  }

  Result<Core> wait_for_session(const SessionWait& limits);
  void async_wait_for_session(const SessionWait& limits, Handler<Core> done);
  // Returns whether an attempt that has failed on `session` with `error` is to be repeated.
  bool prepare_retry(const Core& session, const Error& error);

  // These two need mutex_. outcome() returns nullopt while the caller has to keep waiting.
  std::optional<Result<Core>> outcome(InPause in_pause) const;
  Error error_of_ended_wait(InPause in_pause, bool was_cancelled, Duration waited) const;

  // These run in the executor's tasks.
  void follow(const Core& session);
  void on_session_lost(const Error& reason) override;
  void open_after(Duration pause);
  void on_opened(const Result<void>& opened);
  void revoke(LeaseId lease);
  void wake_at(Instant when);
  void wake();
  void count_wait(InPause in_pause, Duration waited) const;
  bool is_closed() const;

  const Core first_;
  const std::optional<SessionConfig> reopen_with_;
  // Only the executor's tasks use these three.
  Core opening_;
  LastingRefusal refusal_;
  std::shared_ptr<machine::WaitList> async_waits_;

  mutable std::mutex mutex_;  // guards the fields below
  std::condition_variable_any changed_;
  Core latest_;
  Instant usable_at_ = Instant::min();  // no acquisition begins before this time
  std::optional<Error> open_error_;     // of the latest attempt to open a session
  bool is_closed_ = false;
};

}  // namespace conclave::session
