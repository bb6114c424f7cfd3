#include "conclave/runner/hooks/candidacy_end.h"

namespace conclave::runner {

const char* stop_reason_text(election::StopReason reason) {
  switch (reason) {
    case election::StopReason::hand_over:
      return "a hand-over was asked for";
    case election::StopReason::quit:
      return "the candidate ends";
    case election::StopReason::ill:
      return "the check fails";
    case election::StopReason::promotion_failed:
      return "--on-leader has failed";
    case election::StopReason::out_of_time:
      return "the lease was not renewed in time";
    case election::StopReason::lost:
      break;
  }
  return "the leadership is lost";
}

CandidacyEnd end_of(const CandidacyEnding& ending) {
  using election::StopReason;
  using Kind = CandidacyEnd::Kind;
  if (ending.owes_demotion) return {Kind::undemoted, {.status = 1}};
  if (ending.guardian_failed) return {Kind::plain, {.status = kGuardianKilledStatus}};
  // A signal is the ordinary end of a candidate that stays.
  const int interruption = ending.stays ? 0 : ending.signal;
  if (!ending.last_term) {
    if (ending.signal == 0) return {Kind::wait_failed};
    return {Kind::plain, {.signal = interruption}};
  }
  if (ending.command_ended_itself || (interruption != 0 && ending.command_started)) {
    return {Kind::of_command};
  }
  const StopReason reason = *ending.last_term;
  if (ending.signal != 0 || (reason == StopReason::hand_over && !ending.has_command)) return {};
  return {Kind::gave_up, {.status = reason == StopReason::promotion_failed ? 1 : kLostStatus}};
}

}  // namespace conclave::runner
