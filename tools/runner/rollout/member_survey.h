#pragma once

#include <stop_token>

#include "conclave/client/client.h"
#include "conclave/rollout/rules/groups.h"

namespace conclave::runner {

// Adds the cluster to survey.groups if one of its voting members runs on `machine`, which is this
// process's machine. Blocks. Errors: those of a read.
Result<void> survey_members(Client& client, const rollout::KnownMachine& machine, bool with_health,
                            const std::stop_token& stop, rollout::GroupSurvey& survey);

}  // namespace conclave::runner
