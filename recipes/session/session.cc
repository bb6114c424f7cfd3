#include "conclave/session/session.h"

#include <algorithm>
#include <string>
#include <utility>

#include "conclave/base/os/random_seed.h"
#include "conclave/base/timeout.h"
#include "conclave/session/await.h"
#include "conclave/session/kept_keys.h"
#include "conclave/session/session_core.h"
#include "conclave/session/session_source.h"
#include "conclave/session/turn/claim_wait.h"
#include "conclave/store/async_call.h"
#include "conclave/store/store.h"

namespace conclave {
namespace {

using session::SessionConfig;
using session::SessionCore;

void start_closing(const std::shared_ptr<SessionCore>& core, Handler<void> done) {
  if (!core->executor().runs_here()) return done(forked_child_error());
  core->announce_close();
  core->executor().post([core, done = std::move(done)] {
    machine::mark_own_thread(core->executor());
    // The callback keeps the core alive until the store has answered.
    core->close(session::closed_session_error(),
                [core, done](Result<void> closed) { done(std::move(closed)); });
  });
}

Result<void> close_blocking(const std::shared_ptr<SessionCore>& core, Duration timeout) {
  Executor& executor = core->executor();
  if (!executor.runs_here()) return forked_child_error();
  if (machine::is_own_thread(executor)) {
    start_closing(core, [](const Result<void>&) {});
    return machine::background_error("closing the session");
  }
  if (!core->announce_close()) return {};
  const auto close = [core](SessionCore::Done done) {
    const auto after_lost_callbacks = [core, done = std::move(done)](const Result<void>& end) {
      core->executor().post([done, end] { done(end); });
    };
    // There the lost() callbacks run at once, and so before the lease is revoked.
    caller_runs::post_to_own_thread(core->executor(), [core, after_lost_callbacks] {
      core->close(session::closed_session_error(), after_lost_callbacks);
    });
  };
  const bool is_cut_short = timeout < core->close_timeout();
  return session::await_giving_back(core->store(), close, executor.now() + timeout,
                                    is_cut_short ? Duration() : Patience::kUsualSlack);
}

// Whether a wait for the next state is a wait for a new session.
bool awaits_new_session(const session::SessionSource& source, SessionState seen) {
  return seen == SessionState::lost && source.is_lasting() && !source.latest()->valid();
}

// Returns the first state of a new session. If that session is lost already, the caller learns of
// the loss from its next call.
Result<SessionState> first_state(const std::shared_ptr<SessionCore>& core) {
  return core->state() == SessionState::jeopardy ? SessionState::jeopardy : SessionState::safe;
}

void close_quietly(const std::shared_ptr<SessionCore>& core) {
  const DestructorWait wait(core->executor(), core->close_timeout());
  static_cast<void>(close_blocking(core, wait.timeout()));
}

Result<void> set_kept_key(const std::shared_ptr<session::SessionSource>& source, std::string key,
                          std::optional<std::string> value, Timeout timeout) {
  Executor& executor = source->executor();
  if (machine::is_own_thread(executor)) return own_thread_error();
  const Instant deadline = timeout.deadline_from(executor.now());
  auto set = [source, key = std::move(key), value = std::move(value),
              deadline](Handler<void> done) mutable {
    source->kept_keys().set(key, std::move(value), deadline, std::move(done));
  };
  return session::await_giving_back(source->latest()->store(), std::move(set), deadline,
                                    Duration());
}

}  // namespace

Result<SessionConfig> session::config_of(const SessionOptions& options) {
  SessionConfig config;
  config.ttl = Timeout(options.ttl).length();
  if (options.ttl < std::chrono::seconds(1)) {
    return Error{Errc::invalid_argument, "a session's TTL must be at least 1 s"};
  }
  config.margin = options.margin == std::chrono::milliseconds(0)
                      ? session::default_margin(config.ttl)
                      : Timeout(options.margin).length();
  if (options.margin.count() < 0 || config.margin > config.ttl / 2) {
    return Error{Errc::invalid_argument, "a session's margin must be at most half of its TTL"};
  }
  config.renew_interval = Timeout(options.renew_interval).length();
  if (options.renew_interval.count() < 0 || config.renew_interval > config.ttl / 3) {
    return Error{Errc::invalid_argument,
                 "a session's renew_interval must be at most a third of its TTL"};
  }
  config.open_timeout = Timeout(options.open_timeout).length();
  config.close_timeout = Timeout(options.close_timeout).length();
  return config;
}

Session::Session(std::shared_ptr<SessionCore> core, const SessionOptions& options)
    : core_(std::move(core)) {
  std::optional<SessionConfig> reopen_with;
  if (options.lasting) reopen_with = session::config_of(options).value();
  source_ = session::SessionSource::make(core_, reopen_with);
}

Result<Session> Session::open(Store& store, SessionOptions options, std::stop_token stop) {
  const Result<SessionConfig> config = session::config_of(options);
  if (!config) return config.error();
  const auto core = std::make_shared<SessionCore>(store, *config, random_seed());
  const Error cancelled{Errc::cancelled, "opening the session was cancelled"};
  const Result<void> opened = session::await_inline<Result<void>>(
      store, [core](SessionCore::Done done) { core->open(std::move(done)); },
      {.deadline = store.executor().now() + config->open_timeout, .stop = stop});
  if (opened && !stop.stop_requested()) return Session(core, options);
  if (opened) {
    close_quietly(core);
  } else {
    // The session may still be opening.
    caller_runs::post_to_own_thread(store.executor(), [core, cancelled] {
      core->close(cancelled, [core](const Result<void>&) {});
    });
  }
  return stop.stop_requested() ? cancelled : opened.error();
}

void Session::async_open(Store& store, SessionOptions options, AsyncOptions wait,
                         Handler<Session> done) {
  // A session that opens after a stop is dropped, which closes it.
  const auto start = [&store, options, deadline = wait.deadline](const Handler<Session>& finish) {
    machine::mark_own_thread(store.executor());
    Result<SessionConfig> config = session::config_of(options);
    if (!config) return finish(config.error());
    const Instant now = store.executor().now();
    const Duration left = std::max(deadline.value_or(Instant::max()), now) - now;
    config->open_timeout = std::min(config->open_timeout, left);
    const auto core = std::make_shared<SessionCore>(store, *config, random_seed());
    core->open([core, options, finish](const Result<void>& opened) {
      finish(opened ? Result<Session>(Session(core, options)) : opened.error());
    });
  };
  call_with_handler<Session>(store.executor(), std::move(wait.stop), Errc::cancelled, start,
                             std::move(done));
}

Session& Session::operator=(Session&& other) noexcept {
  if (this != &other) {
    if (source_) close_quietly(source_->stop_reopening());
    core_ = std::move(other.core_);
    source_ = std::move(other.source_);
  }
  return *this;
}

Session::~Session() {
  if (source_) close_quietly(source_->stop_reopening());
}

LeaseId Session::lease() const {
  return source_->latest()->lease();
}
SessionState Session::state() const {
  return source_->latest()->state();
}
bool Session::valid() const {
  return source_->latest()->valid();
}
Instant Session::valid_until() const {
  return source_->latest()->valid_until();
}
std::stop_token Session::lost() const {
  return source_->latest()->lost();
}
std::optional<Error> Session::why_lost() const {
  return source_->latest()->why_lost();
}

Result<SessionState> Session::next_state(SessionState seen, const std::stop_token& stop,
                                         std::optional<Instant> deadline) const {
  if (awaits_new_session(*source_, seen)) {
    return source_->acquire({stop, deadline, session::InPause::ignore}, first_state);
  }
  return source_->latest()->next_state(seen, stop, deadline);
}

void Session::async_next_state(SessionState seen, AsyncOptions options,
                               Handler<SessionState> done) const {
  if (!core_->executor().runs_here()) return done(forked_child_error());
  if (awaits_new_session(*source_, seen)) {
    const auto tell = [](const std::shared_ptr<SessionCore>& opened,
                         const Handler<SessionState>& told) { told(first_state(opened)); };
    return source_->async_acquire({options.stop, options.deadline, session::InPause::ignore}, tell,
                                  std::move(done));
  }
  const std::shared_ptr<SessionCore> core = source_->latest();
  machine::ChangeWait wait{.stop = std::move(options.stop), .deadline = options.deadline};
  // The wait keeps the core alive, since the handle may be destroyed meanwhile.
  wait.attempt = [core, seen, done] {
    const SessionState present = core->state();
    if (present == seen && seen != SessionState::lost) return false;
    done(present != seen ? present : core->next_state(seen, {}, {}));
    return true;
  };
  wait.fail = [core, done = std::move(done)](Error error) {
    const bool is_lost = core->executor().shutdown_token().stop_requested();
    done(is_lost ? Result<SessionState>(SessionState::lost) : std::move(error));
  };
  core_->executor().post(
      [core, wait = std::move(wait)]() mutable { core->add_state_wait(std::move(wait)); });
}

void Session::async_lost(AsyncOptions options, Handler<void> done) const {
  session::async_wait_for_loss(source_->latest(), std::move(options), std::move(done));
}

Result<void> Session::keep(std::string key, std::string value, Timeout timeout) {
  return set_kept_key(source_, std::move(key), std::move(value), timeout);
}

Result<void> Session::stop_keeping(std::string key, Timeout timeout) {
  return set_kept_key(source_, std::move(key), std::nullopt, timeout);
}

void Session::async_close(Handler<void> done) {
  start_closing(source_->stop_reopening(), std::move(done));
}

Result<void> Session::close() {
  return close_blocking(source_->stop_reopening(), core_->close_timeout());
}

}  // namespace conclave
