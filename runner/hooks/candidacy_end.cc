#include "conclave/runner/hooks/candidacy_end.h"

namespace conclave::runner {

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
