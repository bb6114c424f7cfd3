#pragma once

#include <array>

#include "conclave/base/result.h"
#include "conclave/cli/args/parse.h"
#include "conclave/cli/rollout/hosts_file.h"
#include "conclave/rollout/orders/plan_change.h"

namespace conclave::cli {

inline constexpr TextFlag kPlanVersionFlag{"version", ValueKind::exclusive_name};
inline constexpr NumberFlag kPlanFleetFlag{"fleet"};
inline constexpr TextFlag kPlanZoneLimitFlag{"zone-limit", ValueKind::word};
inline constexpr ListFlag kWavesFlag{"waves"};
inline constexpr ListFlag kCanaryFlag{"canary"};
inline constexpr DurationFlag kSoakFlag{"soak"};
inline constexpr NumberFlag kPlanFailureBudgetFlag{"failure-budget"};
inline constexpr DurationFlag kPlanDeadlineFlag{"deadline"};
inline constexpr TextFlag kOnOverdueFlag{"on-overdue"};
inline constexpr RepeatedFlag kWindowFlag{"window"};
inline constexpr ListFlag kBlackoutFlag{"blackout"};
inline constexpr ListFlag kKeepUpFlag{"keep-up"};
inline constexpr BooleanFlag kRecheckFlag{"recheck"};
inline constexpr BooleanFlag kIgnoreGroupsFlag{"ignore-groups"};
inline constexpr TextFlag kHostsFlag{"hosts", ValueKind::path};
inline constexpr Flag kRolloutPlanFlags[] = {
    {kPlanVersionFlag,
     {.help = "the version that each host installs once; without a version, the plan never ends"}},
    {kPlanFleetFlag,
     {.help = "number of hosts; the rollout is complete when this many are done or skipped"}},
    {kLimitFlag,
     {.help = "how many hosts may upgrade at once: a number such as 6, or a share of the fleet "
              "such as 10% (in a new plan: 1)"}},
    {kPlanZoneLimitFlag,
     {.help = "how many hosts of one zone may upgrade at once; none means no such limit"}},
    {kWavesFlag, {.help = "the waves, as running totals of hosts, such as 1,25%,100%"}},
    {kCanaryFlag, {.help = "hosts that must succeed before any other host starts"}},
    {kSoakFlag, {.help = "time between the end of one wave and the start of the next"}},
    {kPlanFailureBudgetFlag,
     {.help = "stop the rollout when N hosts have failed (in a new plan: 1)"}},
    {kPlanDeadlineFlag,
     {.help = "a host that holds its permit for longer than this has failed; 0 means no deadline"}},
    {kOnOverdueFlag,
     {.help = "what happens to a permit after --deadline: hold or release (in a new plan: hold)"}},
    {kWindowFlag, {.help = "when hosts may begin: '[DAYS] HH:MM-HH:MM [ZONE]'; may be repeated"}},
    {kBlackoutFlag, {.help = "days on which no host may start: '2026-12-24[..2027-01-02] [ZONE]'"}},
    {kKeepUpFlag,
     {.help = "SERVICE=N: admit a host only if N instances of SERVICE stay up without it; may be "
              "repeated"}},
    {kRecheckFlag, {.help = "after the soak, the hosts of a wave must pass --until again"}},
    {kIgnoreGroupsFlag,
     {.help = "admit a host even if the cluster, an election or a service cannot spare it"}},
    {kHostsFlag,
     {.help = "file that lists the hosts; it replaces --fleet, and other hosts are refused"}},
};

inline constexpr BooleanFlag kResetFlag{"reset"};
inline constexpr Flag kResetFlags[] = {
    {kResetFlag, {.help = "do not inherit the safeguards of the previous plan"}}};
inline constexpr auto kRolloutStartFlags = concatenated(kRolloutPlanFlags, kResetFlags);

// `set` accepts --version and --canary so that one list of flags serves both `start` and `set`.
inline constexpr auto kRolloutSetFlags = [] {
  auto flags = std::to_array(kRolloutPlanFlags);
  for (Flag& flag : flags) {
    if (flag == kPlanVersionFlag || flag == kCanaryFlag) {
      flag.help = "cannot be changed; accepted only with the plan's current value";
    }
  }
  return flags;
}();

// Returns the plan settings that the flags of `rollout start` or `rollout set` give. It reads the
// file of --hosts into `listed`. Errors: invalid_argument, naming the flag. The plan as a whole is
// validated later, by RolloutPlan::check().
Result<rollout::PlanChange> plan_flags(const Arguments& arguments, HostsFile& listed);

}  // namespace conclave::cli
