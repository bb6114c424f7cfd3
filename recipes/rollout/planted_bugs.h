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
  bool soak_skipped = false;              // A wave opens before the soak has passed.
  bool canaries_ignored = false;          // Other hosts may start before the canaries.
  bool first_wave_bears_failure = false;  // A failure in the first wave does not force a stop.
  bool resume_forgives = false;           // `resume` also clears a stop after failures.
  bool window_ignored = false;            // Hosts are admitted while the window is closed.
  bool night_goes_by_next_day = false;    // After midnight, a window checks the wrong weekday.
  bool old_result_counts = false;         // Success with the old version counts for the new one.
  bool forgotten_success = false;         // A host does not write a lost success back to the store.
  bool forgotten_permit = false;          // A host does not write a lost permit back to the store.
  bool waiter_goes_first = false;         // Waiting hosts leave no time to write lost permits back.
  bool any_machine_resumes = false;       // A second machine with the same id gets the permit.
  bool held_host_blocks = false;          // A held host keeps its place in the queue.
  bool deadline_by_wall_clock = false;    // A host with a fast clock counts others as overdue.
  bool soak_by_wall_clock = false;        // A host with a slow clock shortens the soak.
  bool closed_window_blocks = false;      // A host outside its window stays in the queue.
  bool other_cluster_ignored = false;     // A restore into another cluster causes no pause.
  bool going_back_ignored = false;        // A waiter that notices a restore does not pause.
  bool holders_count_as_up = false;       // Instances on upgrading hosts count towards keep_up.
  bool instances_not_compared = false;    // An admission in flight misses an instance's death.
  bool recheck_ignored = false;           // A wave opens before the rechecks have passed.
  bool recheck_comes_early = false;       // A host does its recheck before the soak has passed.
  bool list_ignored = false;              // A host that is not in the list is admitted.
  bool old_file_admits = false;           // A host's stale state file revives a finished permit.
  bool new_machine_stays_done = false;    // A re-imaged host counts as done.
  bool due_host_ignored = false;          // A rollout succeeds while a known host has yet to run.
  bool canary_queues_last = false;        // A canary queues behind the hosts that wait for it.
  bool group_ignores_permits = false;     // A group counts on a member whose host has a permit.
  bool dead_member_counts = false;        // A group counts on a member that is down.
};

inline thread_local PlantedBugs planted_bugs;

}  // namespace conclave::rollout

#endif
