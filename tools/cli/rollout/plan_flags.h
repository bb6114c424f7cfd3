#pragma once

#include <array>
#include <string>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/cli/args/parse.h"
#include "conclave/rollout/plan_change.h"

namespace conclave::cli {

inline constexpr Flag kRolloutPlanFlags[] = {
    {.name = "version",
     .kind = ValueKind::exclusive_name,
     .help = "the version that each host installs once; without a version, the plan never ends"},
    {.name = "fleet",
     .kind = ValueKind::number,
     .help = "number of hosts; the rollout is complete when this many are done or skipped"},
    {.name = "limit",
     .kind = ValueKind::word,
     .help =
         "how many hosts may upgrade at once: a number such as 6, or a share of the fleet such as "
         "10% (in a new plan: 1)"},
    {.name = "zone-limit",
     .kind = ValueKind::word,
     .help = "how many hosts of one zone may upgrade at once; none means no such limit"},
    {.name = "waves",
     .kind = ValueKind::text,
     .help = "the waves, as running totals of hosts, such as 1,25%,100%",
     .is_list = true},
    {.name = "canary",
     .kind = ValueKind::text,
     .help = "hosts that must succeed before any other host starts",
     .is_list = true},
    {.name = "soak",
     .kind = ValueKind::duration,
     .help = "time between the end of one wave and the start of the next"},
    {.name = "failure-budget",
     .kind = ValueKind::number,
     .help = "stop the rollout when N hosts have failed (in a new plan: 1)"},
    {.name = "deadline",
     .kind = ValueKind::duration,
     .help = "a host that holds its permit for longer than this has failed; 0 means no deadline"},
    {.name = "on-overdue",
     .kind = ValueKind::text,
     .help = "what happens to a permit after --deadline: hold or release (in a new plan: hold)"},
    {.name = "window",
     .kind = ValueKind::text,
     .help = "when hosts may begin: '[DAYS] HH:MM-HH:MM [ZONE]'; may be repeated",
     .is_list = true,
     .items_have_commas = true},
    {.name = "blackout",
     .kind = ValueKind::text,
     .help = "days on which no host may start: '2026-12-24[..2027-01-02] [ZONE]'",
     .is_list = true},
    {.name = "keep-up",
     .kind = ValueKind::text,
     .help = "SERVICE=N: admit a host only if N instances of SERVICE stay up without it; may be "
             "repeated",
     .is_list = true},
    {.name = "recheck", .help = "after the soak, the hosts of a wave must pass --until again"},
    {.name = "ignore-groups",
     .help = "admit a host even if the cluster or one of its elections cannot spare it"},
    {.name = "hosts",
     .kind = ValueKind::path,
     .help = "file that lists the hosts; it replaces --fleet, and other hosts are refused"},
};

inline constexpr Flag kResetFlags[] = {
    {.name = "reset",
     .help = "do not inherit the safeguards of a version that failures have stopped"}};
inline constexpr auto kRolloutStartFlags = concatenated(kRolloutPlanFlags, kResetFlags);

// `set` accepts these two flags so that one list of flags serves both `start` and `set`.
inline constexpr auto kRolloutSetFlags = [] {
  auto flags = std::to_array(kRolloutPlanFlags);
  for (Flag& flag : flags) {
    if (flag.name == "version" || flag.name == "canary") {
      flag.help = "cannot be changed; accepted only with the plan's current value";
    }
  }
  return flags;
}();

// What is doubtful in the file of --hosts; see HostsFile. Each line begins with the file's name.
struct HostsRemarks {
  std::vector<std::string> warnings{};
  std::string doubt{};
};

// The settings that the flags of `rollout start` and `rollout set` name. Errors are
// invalid_argument and name the flag; whether the plan makes sense as a whole is for
// RolloutPlan::check(). It reads the file of --hosts, and adds what is doubtful in it to
// `remarks`.
Result<rollout::PlanChange> plan_flags(const Arguments& arguments, HostsRemarks& remarks);

}  // namespace conclave::cli
