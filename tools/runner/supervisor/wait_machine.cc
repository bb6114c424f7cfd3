#include "conclave/runner/supervisor/wait_machine.h"

#include <algorithm>
#include <utility>

#include "conclave/machine/actions.h"
#include "conclave/session/session_machine.h"
#include "conclave/session/turn/claim_machine.h"

namespace conclave::runner {
namespace {

// Limits the requests to a store that refuses connections, or ends each session at once.
constexpr Duration kSessionPause = std::chrono::milliseconds(100);
constexpr Duration kFullStorePause = std::chrono::seconds(1);

}  // namespace

Duration requeue_delay(Duration ttl, Duration left) {
  // Leave at least half of the remaining time for the wait itself.
  return std::max(Duration(0), std::min(session::requeue_delay(ttl), left / 2));
}

WaitMachine::WaitMachine(std::string what, Duration ttl, Instant now,
                         std::optional<Duration> timeout)
    : what_(std::move(what)), ttl_(ttl), tries_once_(timeout && *timeout <= Duration(0)) {
  if (timeout) deadline_ = now + *timeout;
  if (timeout && !tries_once_) open_by_ = now + std::max(*timeout, session::kFirstAttemptTime);
}

std::chrono::milliseconds WaitMachine::open_timeout(Instant now,
                                                    std::chrono::milliseconds usual) const {
  if (!open_by_) return usual;
  const auto left = std::chrono::ceil<std::chrono::milliseconds>(*open_by_ - now);
  return std::min(usual, std::max(left, std::chrono::milliseconds(1)));
}

WaitMachine::Step WaitMachine::on_session(Instant now) {
  Step step{.pause = Duration(0)};
  full_.reset();
  if (std::exchange(told_unreachable_, false)) {
    step.notice = "the cluster is reachable again; queueing for " + what_;
  }
  if (std::exchange(has_lost_place_, false)) {
    step.pause = requeue_delay(ttl_, deadline_ ? *deadline_ - now : Duration::max());
  }
  return step;
}

WaitMachine::Step WaitMachine::on_no_session(Instant now, Error error) {
  if (error.code == Errc::cancelled || !machine::is_transient(error.code)) {
    return on_refusal(now, std::move(error));
  }
  // Report the full store: the last request may have failed only because time ran out.
  if (full_ && is_over(now)) return {.error = *full_};
  full_.reset();
  error.code = Errc::unavailable;
  Step step{.error = error};
  if (is_over(now)) return step;
  is_after_outage_ = true;
  step.pause = kSessionPause;
  if (!std::exchange(told_unreachable_, true)) {
    step.notice = "the cluster is unreachable (" + error.message + "); waiting for it";
  }
  return step;
}

WaitMachine::Step WaitMachine::on_no_turn(Instant now, Error error) {
  if (error.code != Errc::session_lost) return on_refusal(now, std::move(error));
  // Nothing was held yet, so report the lost session as an unreachable store.
  error.code = Errc::unavailable;
  if (is_over(now)) return {.error = error};
  is_after_outage_ = has_lost_place_ = true;
  return {.error = error,
          .pause = kSessionPause,
          .notice = "lost the place in the queue for " + what_ + " (" + error.message +
                    "); queueing again"};
}

WaitMachine::Step WaitMachine::on_refusal(Instant now, Error error) {
  // The command line is already validated, so the store's "invalid argument" is not a usage error.
  if (error.code == Errc::invalid_argument) error.code = Errc::refused;
  Step step{.error = error};
  if (!machine::is_store_full(error) || is_over(now)) return step;
  full_ = error;
  step.pause = kFullStorePause;
  if (!std::exchange(told_full_, true)) {
    step.notice = "the store is full (" + error.message + "); waiting for free space";
  }
  return step;
}

}  // namespace conclave::runner
