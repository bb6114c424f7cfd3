#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "conclave/cli/format/json_value.h"
#include "conclave/rollout/rollout_state.h"

namespace conclave::cli {

// Texts about a rollout, for people and, as JSON, for programs. Times are milliseconds since 1970.

// "upgrades 2026-12: 17 of 20 done, 2 running"
std::string rollout_line(const RolloutState& state);
// That line, a progress bar, the plan, the obstacles, and each host that is not done. Nothing in it
// changes with the time alone.
std::string rollout_text(const RolloutState& state);
// "[####>>....] 4 of 10 done, 2 running, 0 failed", with as much of the bar as fits into `columns`.
// The line has no text that a user has chosen. The plan must have a fleet size.
std::string rollout_progress_line(const RolloutState& state, std::size_t columns);
Json rollout_json(const RolloutState& state);
// "; never asked: db-1, db-2; due, but not asking: web-3", and a line for each blocked host.
std::string due_hosts_text(const RolloutState& state);
// A sentence for each service of --keep-up that the user may not read.
std::vector<std::string> unknown_obstacle_texts(const RolloutState& state);

// "upgrades 2026-12: failure web-3: exit status 1"
std::string rollout_event_line(const std::string& name, const RolloutEvent& event);
Json rollout_event_json(const std::string& name, const RolloutEvent& event);

}  // namespace conclave::cli
