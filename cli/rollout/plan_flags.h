#pragma once

#include "conclave/base/result.h"
#include "conclave/cli/args/parse.h"
#include "conclave/rollout/plan.h"

namespace conclave::cli {

// Turns the flags of `rollout start` and `rollout set` into a plan. Errors are invalid_argument and
// name the flag; whether the plan makes sense as a whole is for RolloutPlan::check().

// Returns `plan` with the terms replaced that the flags name.
Result<RolloutPlan> with_plan_flags(const Arguments& arguments, RolloutPlan plan);

}  // namespace conclave::cli
