#include "conclave/session/session.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>

#include "conclave/base/os/random_seed.h"
#include "conclave/base/timeout.h"
#include "conclave/session/await.h"
#include "conclave/session/session_core.h"
#include "conclave/session/turn/claim_wait.h"
#include "conclave/store/async_call.h"
#include "conclave/store/store.h"

namespace conclave {
namespace {

using session::SessionConfig;
using session::SessionCore;

void start_closing(const std::shared_ptr<SessionCore>& core, Handler<void> done) {
  if (!core->executor().runs_here()) return done(forked_child_error());
  core->executor().post([core, done = std::move(done)] {
    machine::mark_own_thread(core->executor());
    // The callback keeps the core alive until the store has answered.
    core->close({Errc::session_lost, "the session was closed"},
                [core, done](Result<void> closed) { done(std::move(closed)); });
  });
}

Result<void> close_blocking(const std::shared_ptr<SessionCore>& core) {
  if (core->executor().runs_here() && machine::is_own_thread(core->executor())) {
    start_closing(core, [](const Result<void>&) {});
    return machine::background_error("closing the session");
  }
  return session::await_inline<Result<void>>(core->store(), [core](SessionCore::Done done) {
    const auto after_lost_callbacks = [core, done = std::move(done)](const Result<void>& end) {
      core->executor().post([done, end] { done(end); });
    };
    // There the lost() callbacks run at once, and so before the lease is revoked.
    caller_runs::post_to_own_thread(core->executor(), [core, after_lost_callbacks] {
      core->close({Errc::session_lost, "the session was closed"}, after_lost_callbacks);
    });
  });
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

Result<Session> Session::open(Store& store, SessionOptions options, std::stop_token stop) {
  const Result<SessionConfig> config = session::config_of(options);
  if (!config) return config.error();
  const auto core = std::make_shared<SessionCore>(store, *config, random_seed());
  const std::stop_callback on_stop(stop, [core] {
    caller_runs::post_to_own_thread(core->executor(), [core] {
      core->close({Errc::cancelled, "opening the session was cancelled"}, [](Result<void>) {});
    });
  });
  const Result<void> opened = session::await_inline<Result<void>>(
      store, [core](SessionCore::Done done) { core->open(std::move(done)); });
  if (!opened) return opened.error();
  if (stop.stop_requested()) {
    static_cast<void>(close_blocking(core));
    return Error{Errc::cancelled, "opening the session was cancelled"};
  }
  return Session(core);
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
    core->open([core, finish](const Result<void>& opened) {
      finish(opened ? Result<Session>(Session(core)) : opened.error());
    });
  };
  call_with_handler<Session>(store.executor(), std::move(wait.stop), Errc::cancelled, start,
                             std::move(done));
}

Session& Session::operator=(Session&& other) noexcept {
  if (this != &other) {
    if (core_) static_cast<void>(close_blocking(core_));
    core_ = std::move(other.core_);
  }
  return *this;
}

Session::~Session() {
  if (core_) static_cast<void>(close_blocking(core_));
}

LeaseId Session::lease() const {
  return core_->lease();
}
SessionState Session::state() const {
  return core_->state();
}
bool Session::valid() const {
  return core_->valid();
}
Instant Session::valid_until() const {
  return core_->valid_until();
}
std::stop_token Session::lost() const {
  return core_->lost();
}

void Session::async_lost(AsyncOptions options, Handler<void> done) const {
  session::async_wait_for_loss(core_, std::move(options), std::move(done));
}

void Session::async_close(Handler<void> done) {
  start_closing(core_, std::move(done));
}

Result<void> Session::close() {
  return close_blocking(core_);
}

}  // namespace conclave
