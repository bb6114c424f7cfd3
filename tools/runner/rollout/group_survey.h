#pragma once

#include <stop_token>

#include "conclave/client/client.h"
#include "conclave/rollout/rules/groups.h"
#include "conclave/runner/rollout/registry_survey.h"
#include "conclave/runner/rollout/rollout_host.h"

namespace conclave::runner {

// Reads the groups that this machine belongs to, skipping what the user may not read. It blocks,
// and fails if a read fails. After `registry` has scanned, a larger fleet costs no more requests.
Result<rollout::GroupSurvey> survey_groups(Client& client, const RolloutHostOptions& host,
                                           RegistrySurveyor& registry, bool is_poll,
                                           const std::stop_token& stop);

// Like survey_groups(), but reads only the other plans, and this machine's runs under them.
Result<rollout::GroupSurvey> survey_other_plans(Client& client, const RolloutHostOptions& host,
                                                const std::stop_token& stop);

}  // namespace conclave::runner
