#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "conclave/cli/format/json_value.h"
#include "conclave/rollout/rollout_state.h"

namespace conclave::cli {

// These functions format a rollout as text or as JSON. Times in JSON are milliseconds since 1970.

// Returns a summary such as "upgrades 2026-12: 17 of 20 done, 2 running".
std::string rollout_line(const RolloutState& state);
// Returns the summary, a progress bar, the plan, the obstacles, and each host that is not done. The
// text changes only when `state` changes, and not as time passes.
std::string rollout_text(const RolloutState& state);
// Returns a line such as "[####>>....] 4 of 10 done, 2 running, 0 failed". The bar is shortened to
// fit into `columns`. The line contains no user input. The plan must have a fleet size.
std::string rollout_progress_line(const RolloutState& state, std::size_t columns);
Json rollout_json(const RolloutState& state);
// Names the hosts that still have to upgrade, as in "; never asked: db-1". A host that is held or
// blocked gets a line of its own with the reason.
std::string due_hosts_text(const RolloutState& state);
// For each --keep-up service that the user may not read, warns that hosts may be waiting for it.
std::vector<std::string> unknown_obstacle_texts(const RolloutState& state);

// Returns a line such as "upgrades 2026-12: failure web-3: exit status 1".
std::string rollout_event_line(const std::string& name, const RolloutEvent& event);
Json rollout_event_json(const std::string& name, const RolloutEvent& event);

}  // namespace conclave::cli
