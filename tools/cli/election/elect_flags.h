#pragma once

#include "conclave/cli/args/parse.h"

namespace conclave::cli {

inline constexpr BooleanFlag kStayFlag{"stay"};
inline constexpr NumberFlag kPriorityFlag{"priority"};
inline constexpr TextFlag kPriorityFromFlag{"priority-from", ValueKind::line};
inline constexpr NumberFlag kMaxLagFlag{"max-lag"};
inline constexpr NumberFlag kCopiesFlag{"copies"};
inline constexpr BooleanFlag kNeverLeadFlag{"never-lead"};
inline constexpr TextFlag kFailsafeFlag{"failsafe", ValueKind::word};
inline constexpr TextFlag kElectHttpFlag{"http", ValueKind::word};
inline constexpr BooleanFlag kPreemptFlag{"preempt"};
inline constexpr RepeatedFlag kHooksFlag{"hooks", ValueKind::path};
inline constexpr TextFlag kOnLeaderFlag{"on-leader", ValueKind::line};
inline constexpr TextFlag kOnFollowerFlag{"on-follower", ValueKind::line};
inline constexpr TextFlag kOnDemoteFlag{"on-demote", ValueKind::line};
inline constexpr TextFlag kOnDetachFlag{"on-detach", ValueKind::line};
inline constexpr TextFlag kBeforeHandOverFlag{"before-hand-over", ValueKind::line};
inline constexpr TextFlag kSetCopiesFlag{"set-copies", ValueKind::line};
inline constexpr DurationFlag kHookTimeoutFlag{"hook-timeout"};
inline constexpr DurationFlag kFollowTimeoutFlag{"follow-timeout"};
inline constexpr BooleanFlag kVacanciesFlag{"vacancies"};
inline constexpr TextFlag kHandOverFlag{"hand-over"};
inline constexpr BooleanFlag kStepDownFlag{"step-down"};
inline constexpr BooleanFlag kGoAloneFlag{"go-alone"};
inline constexpr BooleanFlag kPauseFlag{"pause"};
inline constexpr BooleanFlag kElectResumeFlag{"resume"};
inline constexpr BooleanFlag kElectForceFlag{"force"};
inline constexpr TextFlag kElectForgetFlag{"forget"};

int run_elect(const Arguments& arguments);

}  // namespace conclave::cli
