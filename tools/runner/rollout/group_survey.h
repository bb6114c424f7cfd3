#pragma once

#include <stop_token>

#include "conclave/client/client.h"
#include "conclave/rollout/rules/groups.h"
#include "conclave/runner/rollout/registry_survey.h"
#include "conclave/runner/rollout/rollout_host.h"

namespace conclave::runner {

// Reads the services, elections and cluster that this machine belongs to, skipping what the user
// may not read. It blocks, and fails if a read fails. Once `registry` has scanned, the number of
// requests does not depend on the size of the fleet.
Result<rollout::GroupSurvey> survey_groups(Client& client, const RolloutHostOptions& host,
                                           RegistrySurveyor& registry, bool is_poll,
                                           const std::stop_token& stop);

// Reads only the other rollouts' plans, and this machine's runs under those plans. It blocks.
Result<rollout::GroupSurvey> survey_other_plans(Client& client, const RolloutHostOptions& host,
                                                const std::stop_token& stop);

}  // namespace conclave::runner
