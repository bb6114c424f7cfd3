#pragma once

#include <span>
#include <string>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/cli/args/parse.h"
#include "conclave/rollout/plan_change.h"

namespace conclave::cli {

std::span<const Flag> rollout_start_flags();
std::span<const Flag> rollout_set_flags();

// The settings that the flags of `rollout start` and `rollout set` name. Errors are
// invalid_argument and name the flag; whether the plan makes sense as a whole is for
// RolloutPlan::check(). It reads the file of --hosts, and adds what is doubtful in it to
// `warnings`.
Result<rollout::PlanChange> plan_flags(const Arguments& arguments,
                                       std::vector<std::string>& warnings);

}  // namespace conclave::cli
