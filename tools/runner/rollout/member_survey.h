#pragma once

#include <stop_token>

#include "conclave/client/client.h"
#include "conclave/rollout/rules/groups.h"

namespace conclave::runner {

// Adds the cluster to `survey.groups` if a voting member runs on `machine`, which must be the local
// host. It blocks, and fails if a read fails.
Result<void> survey_members(Client& client, const rollout::LocatedHost& machine, bool with_health,
                            const std::stop_token& stop, rollout::GroupSurvey& survey);

}  // namespace conclave::runner
