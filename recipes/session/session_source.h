#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <type_traits>
#include <utility>

#include "conclave/base/clock.h"
#include "conclave/base/os/condition_variable.h"
#include "conclave/base/result.h"
#include "conclave/machine/wait_list.h"
#include "conclave/session/handler.h"
#include "conclave/session/session_core.h"
#include "conclave/store/async_call.h"
#include "conclave/store/lasting_refusal.h"

namespace conclave::session {

class KeptKeys;

// After a session is lost, new acquisitions pause for requeue_delay(), so that former holders have
// time to stop. This enum selects what a request for a session does during that pause.
enum class InPause : std::uint8_t {
  wait,
  fail,    // fail with would_block, as try_acquire() does
  ignore,  // return the session at once; for callers that do not take a lock
};

struct SessionWait {
  std::stop_token stop{};
  std::optional<Instant> deadline{};
  InPause in_pause = InPause::wait;
  Instant paused_until = Instant::min();  // a pause of this wait alone, after it has lost its key
};

inline InPause in_pause_for(bool only_if_free) {
  return only_if_free ? InPause::fail : InPause::wait;
}

// Provides the session for each acquisition of a lock, a permit or a leadership.
//
// Normally, every acquisition gets the same session. With SessionOptions::lasting, this class opens
// a new session whenever the current session is lost. New and interrupted acquisitions then wait
// for requeue_delay(), and run on the new session.
//
// Any thread may call the public methods. Ownership is shared. With SessionOptions::lasting, this
// object stays alive and reopens sessions until stop_reopening() or the client's destruction.
class SessionSource final : public SessionMember,
                            public std::enable_shared_from_this<SessionSource> {
 public:
  using Core = std::shared_ptr<SessionCore>;

  // `first` must be open. If `reopen_with` is set, a lost session is reopened with that config.
  static std::shared_ptr<SessionSource> make(Core first, std::optional<SessionConfig> reopen_with);
  // Call make() instead. The constructor is public only for std::make_shared.
  SessionSource(Core first, std::optional<SessionConfig> reopen_with);

  Executor& executor() const { return first_->executor(); }
  bool is_lasting() const { return reopen_with_.has_value(); }
  // Returns the newest session, even if it is lost. In a forked child, returns the first session.
  Core latest() const;
  // Ends all waits for a session. Returns the latest session, which the caller has to close.
  Core stop_reopening();
  // Use this only in the executor's tasks.
  KeptKeys& kept_keys();

  // Waits for a session, calls the blocking `attempt(session)`, and returns the attempt's Result.
  // `limits` must have the stop token and the deadline that `attempt` uses.
  template <class Attempt>
  std::invoke_result_t<Attempt, const Core&> acquire(SessionWait limits, Attempt attempt) {
    if (!reopen_with_) return attempt(first_);
    // Keep this source alive: another thread may destroy the user's handles during the wait.
    const auto keep_alive = shared_from_this();
    for (;;) {
      const Result<Core> session = wait_for_session(limits);
      if (!session) return session.error();
      auto result = attempt(*session);
      if (result || !prepare_retry(*session, result.error(), limits)) return result;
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
    // An executor drops its tasks at shutdown, so this callback makes sure that `done` still runs.
    call->on_shutdown.emplace(executor().shutdown_token(), [weak = std::weak_ptr(call)] {
      if (const auto waiting = weak.lock()) waiting->finish(destroyed_client_error());
    });
    continue_call(call);
  }

 private:
  template <class T>
  struct Call : PendingCall<T> {
    SessionWait limits;
    std::function<void(const Core&, Handler<T>)> attempt;
  };

  template <class T>
  void continue_call(const std::shared_ptr<Call<T>>& call) {
    async_wait_for_session(call->limits, [self = shared_from_this(), call](Result<Core> session) {
      if (!session) return call->finish(session.error());
      call->attempt(*session, [self, call, core = *session](Result<T> result) {
        if (!result && self->prepare_retry(core, result.error(), call->limits))
          return self->continue_call(call);
        call->finish(std::move(result));
      });
    });
  }

  Result<Core> wait_for_session(const SessionWait& limits);
  void async_wait_for_session(const SessionWait& limits, Handler<Core> done);
  bool prepare_retry(const Core& session, const Error& error, SessionWait& limits);

  // Hold mutex_ when calling these methods. outcome() returns nullopt if the wait must continue.
  std::optional<Result<Core>> outcome(const SessionWait& limits) const;
  Error error_of_ended_wait(InPause in_pause, bool was_cancelled, Duration waited) const;

  // These methods run on the executor.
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
  // These four fields are used only on the executor, so they need no mutex.
  Core opening_;
  LastingRefusal refusal_;
  std::shared_ptr<KeptKeys> kept_keys_;  // null until the first use
  std::shared_ptr<machine::WaitList> async_waits_;

  mutable std::mutex mutex_;  // guards the fields below
  StoppableConditionVariable changed_;
  Core latest_;
  Instant usable_at_ = Instant::min();  // no acquisition begins before this time
  std::optional<Error> open_error_;     // set if the latest attempt to open a session has failed
  bool is_closed_ = false;
};

}  // namespace conclave::session
