#pragma once

#include <chrono>
#include <optional>
#include <string>

#include "conclave/base/clock.h"
#include "conclave/base/error.h"

namespace conclave::runner {

// session::requeue_delay() for a waiter whose --timeout comes in `left`.
Duration requeue_delay(Duration ttl, Duration left = Duration::max());

// Decides how a wait for a lock, a leadership or a permit goes on while the store is unreachable or
// full, or after the session was lost. Pure: time is an argument.
class WaitMachine {
 public:
  struct Step {
    // Why the wait has failed if it ends here, or if its deadline comes during the pause.
    Error error{Errc::timed_out, {}};
    std::optional<Duration> pause{};  // before the next step; nullopt: the wait ends here
    std::string notice{};             // for stderr; may be empty
  };

  // `what`: "the lock deploy", for messages. With a `timeout` of 0 there is only one attempt.
  WaitMachine(std::string what, Duration ttl, Instant now, std::optional<Duration> timeout);

  // A session is open. The process may queue after the step's pause.
  Step on_session(Instant now);
  // Opening a session has failed. The next step is to open another.
  Step on_no_session(Instant now, Error error);
  // The attempt in the queue has failed. The next step is to open another session.
  Step on_no_turn(Instant now, Error error);

  // How long opening the next session may take, if a request may take `usual`.
  std::chrono::milliseconds open_timeout(Instant now, std::chrono::milliseconds usual) const;
  bool is_over(Instant now) const { return deadline_ && now >= *deadline_; }
  bool tries_once() const { return tries_once_; }
  const std::optional<Instant>& deadline() const { return deadline_; }
  // When to stop waiting for a session. Even a short time-out leaves time to open one.
  const std::optional<Instant>& open_by() const { return open_by_; }
  bool is_after_outage() const { return is_after_outage_; }

 private:
  Step on_refusal(Instant now, Error error);

  std::string what_;
  Duration ttl_;
  bool tries_once_;
  std::optional<Instant> deadline_;
  std::optional<Instant> open_by_;
  std::optional<Error> full_;  // the store's last answer, if that said that it is full
  bool is_after_outage_ = false;
  bool has_lost_place_ = false;
  bool told_unreachable_ = false;
  bool told_full_ = false;
};

}  // namespace conclave::runner
