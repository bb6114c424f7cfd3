#pragma once

#include <chrono>
#include <optional>
#include <string>

#include "conclave/base/clock.h"
#include "conclave/base/error.h"

namespace conclave::runner {

// Returns the pause before queueing again after a lost session. The pause is at most half of
// `left`, the time that remains until the wait times out.
Duration requeue_delay(Duration ttl, Duration left = Duration::max());

// Decides how a wait for a lock, a leadership or a permit continues while the store is unreachable
// or full, or after the session was lost. It does no I/O, and gets the time as an argument.
class WaitMachine {
 public:
  struct Step {
    // The error to report if the wait ends here, or if its deadline passes during the pause.
    Error error{Errc::timed_out, {}};
    std::optional<Duration> pause{};  // the pause before the next step, or nullopt to end the wait
    std::string notice{};             // a message for stderr; may be empty
  };

  // `what` names the awaited lock in messages. A `timeout` of 0 allows only one attempt.
  WaitMachine(std::string what, Duration ttl, Instant now, std::optional<Duration> timeout);

  // Call this when a session has been opened. Wait for the returned pause before joining the queue.
  Step on_session(Instant now);
  // Call this if opening a session has failed. After the returned pause, open another session.
  Step on_no_session(Instant now, Error error);
  // Call this if the attempt in the queue has failed. After the returned pause, open a new session.
  Step on_no_turn(Instant now, Error error);

  // Returns the timeout for opening the next session: `usual`, shortened if the deadline is near.
  std::chrono::milliseconds open_timeout(Instant now, std::chrono::milliseconds usual) const;
  bool is_over(Instant now) const { return deadline_ && now >= *deadline_; }
  bool tries_once() const { return tries_once_; }
  const std::optional<Instant>& deadline() const { return deadline_; }
  // Returns the deadline for opening a session. Even a short --timeout leaves time to open one.
  const std::optional<Instant>& open_by() const { return open_by_; }
  bool is_after_outage() const { return is_after_outage_; }

 private:
  Step on_refusal(Instant now, Error error);

  std::string what_;
  Duration ttl_;
  bool tries_once_;
  std::optional<Instant> deadline_;
  std::optional<Instant> open_by_;
  std::optional<Error> full_;  // the error, if the store's last response was that it is full
  bool is_after_outage_ = false;
  bool has_lost_place_ = false;
  bool told_unreachable_ = false;
  bool told_full_ = false;
};

}  // namespace conclave::runner
