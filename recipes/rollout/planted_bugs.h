#pragma once

#include "conclave/base/planted_bugs.h"

// Bugs that a test switches on to show that the simulation finds them; see session/planted_bugs.h.
#ifdef CONCLAVE_PLANTED_BUGS

namespace conclave::rollout {

struct PlantedBugs {
  bool tally_not_compared = false;        // two hosts take the last permit
  bool plan_not_compared = false;         // an admission that is under way passes a pause
  bool failures_not_compared = false;     // or a failure stop
  bool zone_ignored = false;              // a zone has no limit
  bool old_permits_ignored = false;       // permits of the last version do not count
  bool wave_opens_early = false;          // a wave opens while the one before is at work
  bool soak_skipped = false;              // or before the soak has passed
  bool canaries_ignored = false;          // anybody may go first
  bool first_wave_bears_failure = false;  // the budget also holds in the first wave
  bool resume_forgives = false;           // `resume` clears the failure stop
  bool window_ignored = false;            // a closed window admits
  bool night_goes_by_next_day = false;    // after midnight a window goes by the new day
  bool old_result_counts = false;         // a success with the last version counts for this one
  bool forgotten_success = false;         // a host does not tell a restored store that it is done
  bool forgotten_permit = false;          // nor that it is at work
  bool waiter_goes_first = false;         // a waiter does not leave it the time for that
  bool any_machine_resumes = false;       // a second machine with the same id gets the permit
  bool held_host_blocks = false;          // a host that is held keeps its place in the queue
  bool deadline_by_wall_clock = false;    // a host whose clock is ahead finds others overdue
  bool soak_by_wall_clock = false;        // a host whose clock is behind shortens the soak
  bool closed_window_blocks = false;      // a host that finds the window closed keeps its place
  bool other_cluster_ignored = false;     // a plan that was restored into another cluster runs on
  bool going_back_ignored = false;        // a waiter that sees the store go back does not pause it
  bool holders_count_as_up = false;       // instances of hosts at work count towards keep_up
  bool instances_not_compared = false;    // an admission under way passes the death of an instance
  bool recheck_ignored = false;           // a wave opens before the rechecks
  bool recheck_comes_early = false;       // a host is checked again before the soak has passed
  bool list_ignored = false;              // a host that is not listed is admitted
  bool old_file_admits = false;  // a host's old state file brings back a permit that has ended
  bool new_machine_stays_done = false;  // a re-imaged host counts as done
  bool due_host_ignored = false;        // a rollout succeeds while a known host is due
  bool canary_queues_last = false;      // a canary is behind the hosts that wait for it
  bool group_ignores_permits = false;   // a member counts as staying although its host is admitted
  bool dead_member_counts = false;      // or although it is down
};

inline thread_local PlantedBugs planted_bugs;

}  // namespace conclave::rollout

#endif
