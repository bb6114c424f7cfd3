#pragma once

#include <stop_token>

#include "conclave/client/client.h"
#include "conclave/rollout/groups.h"
#include "conclave/runner/permit/rollout_host.h"

namespace conclave::cli {

// Reads the groups of this machine, as far as the user may. Blocks. The number of its requests does
// not depend on the size of the fleet. Errors: those of a read.
Result<rollout::GroupSurvey> survey_groups(Client& client, const runner::RolloutHostOptions& host,
                                           const std::stop_token& stop);

}  // namespace conclave::cli
