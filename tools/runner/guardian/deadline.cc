#include "conclave/runner/guardian/deadline.h"

#include <algorithm>
#include <chrono>
#include <utility>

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

KillSchedule::KillSchedule(Duration ttl, Instant valid_until, Instant overtime_at, Duration grace)
    : margins_(margins_for(ttl)), overtime_at_(overtime_at), grace_(grace) {
  extend(valid_until);
}

void KillSchedule::extend(Instant valid_until) {
  // A lost lock is valid until the earliest Instant; subtracting a margin from that would overflow.
  valid_until_ = std::max(valid_until, Instant{});
}

void KillSchedule::note(EndCause cause) {
  if (cause_ == EndCause::none) cause_ = cause;
  if (final_cause_ == EndCause::none || final_cause_ == EndCause::leftovers) final_cause_ = cause;
}

void KillSchedule::end(EndCause cause, Instant now, Duration linger) {
  note(cause);
  const Instant at = cause == EndCause::leftovers ? now + linger : now;
  terminate_at_ = std::min(terminate_at_, at);
  kill_by(cause == EndCause::lost ? now : at + grace_);
}

void KillSchedule::kill_by(Instant when) {
  kill_at_ = std::min(kill_at_, when);
}

KillSchedule::Decision KillSchedule::decide(Instant now) {
  const Instant runs_short_at = valid_until_ - margins_.terminate;
  if (now >= overtime_at_ && overtime_at_ < runs_short_at) end(EndCause::overtime, now);
  if (now >= runs_short_at) {
    note(EndCause::deadline);
    terminate_at_ = std::min(terminate_at_, now);
    kill_by(valid_until_ - margins_.kill);
  }
  // Killed processes vanish within milliseconds, but a child born meanwhile must be found too.
  if (now >= kill_at_) return {Action::kill, now + std::chrono::milliseconds(5)};
  Instant again_at = kill_at_;
  for (const Instant at : {terminate_at_, runs_short_at, overtime_at_}) {
    if (at > now) again_at = std::min(again_at, at);
  }
  const bool terminates = now >= terminate_at_ && !std::exchange(terminated_, true);
  return {terminates ? Action::terminate : Action::wait, again_at};
}

}  // namespace conclave
