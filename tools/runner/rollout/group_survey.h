#pragma once

#include <stop_token>

#include "conclave/client/client.h"
#include "conclave/rollout/rules/groups.h"
#include "conclave/runner/rollout/registry_survey.h"
#include "conclave/runner/rollout/rollout_host.h"

namespace conclave::runner {

// Reads the groups of this machine, as far as the user may. Blocks. Once `registry` has made its
// scan, the number of requests does not depend on the size of the fleet. Errors: those of a read.
Result<rollout::GroupSurvey> survey_groups(Client& client, const RolloutHostOptions& host,
                                           RegistrySurveyor& registry, bool is_poll,
                                           const std::stop_token& stop);

// The part of that survey which finds the other plans, and this machine's runs under them.
Result<rollout::GroupSurvey> survey_other_plans(Client& client, const RolloutHostOptions& host,
                                                const std::stop_token& stop);

}  // namespace conclave::runner
