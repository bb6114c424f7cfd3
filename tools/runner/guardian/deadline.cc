#include "conclave/runner/guardian/deadline.h"

#include <algorithm>
#include <chrono>

namespace conclave {

KillMargins margins_for(Duration ttl) {
  const Duration kill =
      std::clamp<Duration>(ttl / 10, std::chrono::milliseconds(200), std::chrono::seconds(3));
  return {.terminate = 2 * kill, .kill = kill};
}

std::chrono::milliseconds renew_interval_for(Duration ttl) {
  return std::chrono::duration_cast<std::chrono::milliseconds>(ttl / 10);
}

Duration extend_interval_for(Duration ttl) {
  return std::clamp<Duration>(ttl / 50, std::chrono::milliseconds(20),
                              std::chrono::milliseconds(200));
}

KillSchedule::KillSchedule(Duration ttl, Instant valid_until, Instant overtime_at)
    : margins_(margins_for(ttl)), overtime_at_(overtime_at) {
  extend(valid_until);
}

void KillSchedule::extend(Instant valid_until) {
  if (cause_ != EndCause::none) return;
  // A lost lock is valid until the earliest Instant; subtracting a margin from that would overflow.
  valid_until = std::max(valid_until, Instant{});
  terminate_at_ = valid_until - margins_.terminate;
  kill_at_ = valid_until - margins_.kill;
}

void KillSchedule::end(EndCause cause, Instant now) {
  if (cause_ == EndCause::none) cause_ = cause;
  const Instant terminate_at = cause == EndCause::leftovers ? now + kLinger : now;
  terminate_at_ = std::min(terminate_at_, terminate_at);
  kill_at_ = std::min(kill_at_, cause == EndCause::lost ? now : terminate_at + kGrace);
}

KillSchedule::Decision KillSchedule::decide(Instant now) {
  if (cause_ == EndCause::none && now >= overtime_at_ && overtime_at_ < terminate_at_) {
    end(EndCause::overtime, now);
  }
  if (now >= kill_at_) {
    if (cause_ == EndCause::none) cause_ = EndCause::deadline;
    // Killed processes vanish within milliseconds, but a child born meanwhile must be found too.
    return {Action::kill, now + std::chrono::milliseconds(5)};
  }
  if (now >= terminate_at_) {
    if (cause_ == EndCause::none) cause_ = EndCause::deadline;
    if (!terminated_) {
      terminated_ = true;
      return {Action::terminate, kill_at_};
    }
    return {Action::wait, kill_at_};
  }
  if (cause_ != EndCause::none) return {Action::wait, terminate_at_};
  return {Action::wait, std::min(terminate_at_, overtime_at_)};
}

}  // namespace conclave
