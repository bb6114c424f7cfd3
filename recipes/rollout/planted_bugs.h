#pragma once

#include "conclave/base/planted_bugs.h"

// Bugs that a test switches on to show that the simulation finds them. See session/planted_bugs.h.
#ifdef CONCLAVE_PLANTED_BUGS

namespace conclave::rollout {

struct PlantedBugs {
  bool tally_not_compared = false;        // Two hosts can both take the last permit.
  bool plan_not_compared = false;         // An admission in flight ignores a new pause.
  bool failures_not_compared = false;     // An admission in flight ignores a stop after failures.
  bool zone_ignored = false;              // The limit for each zone is not enforced.
  bool old_permits_ignored = false;       // Permits of earlier versions do not count.
  bool wave_opens_early = false;          // A wave opens while earlier hosts are still upgrading.
  bool soak_skipped = false;              // The wait between two waves is skipped.
  bool canaries_ignored = false;          // Other hosts may start before the canaries.
  bool first_wave_bears_failure = false;  // A failure in the first wave does not force a stop.
  bool resume_forgives = false;           // `resume` also clears a stop after failures.
  bool window_ignored = false;            // Hosts are admitted outside maintenance windows.
  bool night_goes_by_next_day = false;    // An overnight maintenance window uses the wrong day.
  bool old_result_counts = false;         // Success with the old version counts for the new one.
  bool forgotten_success = false;         // A host does not write a lost success back to the store.
  bool forgotten_permit = false;          // A host does not write a lost permit back to the store.
  // After an outage, waiting hosts take permits before upgrading hosts can restore theirs.
  bool waiter_goes_first = false;
  bool any_machine_resumes = false;     // Two machines with one host id can share a permit.
  bool held_host_blocks = false;        // A host that an operator put on hold stays in the queue.
  bool deadline_by_wall_clock = false;  // A host with a fast clock counts others as overdue.
  bool soak_by_wall_clock = false;      // A host with a slow clock cuts the wait between waves.
  bool closed_window_blocks = false;    // A host queues although its maintenance window is shut.
  bool other_cluster_ignored = false;   // A restore into another cluster causes no pause.
  bool going_back_ignored = false;      // A waiting host ignores a restore that it has detected.
  bool holders_count_as_up = false;     // Instances on upgrading hosts count as available.
  bool instances_not_compared = false;  // A host is admitted although an instance has just died.
  bool recheck_ignored = false;         // A wave starts before the last one is checked again.
  bool recheck_comes_early = false;     // Hosts recheck their health before the soak time ends.
  bool list_ignored = false;            // A host outside the plan's host list is admitted.
  bool old_file_admits = false;         // A host's stale state file revives a finished permit.
  bool new_machine_stays_done = false;  // A re-imaged host counts as done.
  // The rollout reports success although a host has not upgraded yet.
  bool due_host_ignored = false;
  bool canary_queues_last = false;     // A canary queues behind hosts that are waiting for it.
  bool group_ignores_permits = false;  // An upgrading cluster member counts as available.
  bool dead_member_counts = false;     // A cluster member that is down counts as available.
};

inline thread_local PlantedBugs planted_bugs;

}  // namespace conclave::rollout

#endif
