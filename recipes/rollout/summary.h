#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "conclave/rollout/rollout.h"
#include "conclave/rollout/stored/entries.h"
#include "conclave/session/summary.h"

namespace conclave {

struct RolloutRecord {
  RolloutState state{};
  // These times are formatted in the maintenance windows' time zone. They are empty if unknown.
  std::string window_closes{};  // Set only while a maintenance window is open.
  std::string next_window{};
  std::int64_t next_window_ms = 0;
  // When this process first saw each of the rollout's timers. The next read reuses these times.
  std::shared_ptr<rollout::SeenTimers> timers{};

  std::int64_t overdue() const {
    return std::ranges::count(state.hosts, RolloutHost::State::overdue, &RolloutHost::state);
  }

  // Fills in the fields above that describe maintenance windows. Returns when a window next opens
  // or closes, or 0 if that time is unknown or far away.
  std::int64_t find_windows(std::int64_t now_ms);
};

summary::Summary summarize(RolloutRecord rollout, std::int64_t now_ms);
Result<summary::Summary> read_rollout_summary(Store& store, const std::string& name,
                                              const summary::Summary* earlier, std::int64_t now_ms);

inline constexpr summary::Gauge kRolloutGauges[] = {
    {"conclave_rollout_overdue_holders", "Hosts past their deadline."},
    {"conclave_rollout_stopped", "1 while failures stop it."},
    {"conclave_rollout_paused", "1 while an operator or a restore pauses it."},
    {"conclave_rollout_failed_hosts", "Hosts that wait for a retry."},
    {"conclave_rollout_done_hosts", "Hosts that have the version."},
    {"conclave_rollout_silent_hosts", "Hosts that have stopped asking."}};

inline constexpr summary::Recipe kRolloutRecipe{
    .plural = "rollouts",
    .root = roots::kRollouts,
    .prefixes_of = [](std::string_view name) { return std::vector{rollout::Keys(name).root}; },
    .gauges = kRolloutGauges,
    .read = read_rollout_summary,
    .names = Rollout::names};

}  // namespace conclave
