#pragma once

#include "conclave/base/planted_bugs.h"

// Bugs that a test switches on to show that the simulation finds them. See session/planted_bugs.h.
#ifdef CONCLAVE_PLANTED_BUGS

namespace conclave::rollout {

struct PlantedBugs {
  bool tally_not_compared = false;  // Two hosts can both take the last permit.
  // A permit is granted although an operator has just paused the rollout.
  bool plan_not_compared = false;
  // A permit is granted although failures have just stopped the rollout.
  bool failures_not_compared = false;
  bool zone_ignored = false;
  bool old_permits_ignored = false;  // Permits of earlier versions escape the limit.
  bool wave_opens_early = false;     // A wave opens while earlier hosts are still upgrading.
  bool soak_skipped = false;
  bool canaries_ignored = false;
  bool first_wave_bears_failure = false;  // A failure in the first wave does not force a stop.
  bool resume_forgives = false;           // `resume` also clears a stop after failures.
  // A host whose missed deadline was forgiven can fail without being counted.
  bool forgive_covers_later_failure = false;
  bool window_ignored = false;
  bool night_goes_by_next_day = false;  // An overnight maintenance window uses the wrong day.
  bool old_result_counts = false;       // Success with the old version counts for the new one.
  bool forgotten_success = false;       // A host does not write a lost success back to the store.
  bool forgotten_permit = false;        // A host does not write a lost permit back to the store.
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
  // A wave starts before the previous wave's hosts have repeated their health check.
  bool recheck_ignored = false;
  bool recheck_comes_early = false;  // Hosts recheck their health before the soak time ends.
  bool list_ignored = false;
  bool old_file_admits = false;         // A host revives an ended permit from its state file.
  bool new_machine_stays_done = false;  // A re-imaged host counts as done.
  // The rollout reports success although a host has not upgraded yet.
  bool due_host_ignored = false;
  bool canary_queues_last = false;     // A canary queues behind hosts that are waiting for it.
  bool group_ignores_permits = false;  // An upgrading cluster member counts as available.
  bool dead_member_counts = false;
  bool service_is_no_group = false;  // Both machines of a small service are drained at once.
  // A host that a rollout has left drained does not count as away, in each of three rules.
  bool partner_ignores_left_drain = false;
  bool away_host_waits_for_canary = false;
  bool away_host_is_rebooted = false;
  // A host overlooks the permits of other rollouts when it asks whether a group can spare it.
  bool other_rollouts_ignored = false;
  bool forwarded_instance_missed = false;  // A host does not recognize its instance behind NAT.
  // A host takes another machine's instance for its own, because both have the same address.
  bool shared_address_counts = false;
  bool container_is_stranger = false;   // A host takes its container for another machine.
  bool announcer_not_believed = false;  // A host ignores that it runs an instance's program.
  bool explained_port_counts = false;   // A host assumes NAT because its own instance listens.
};

inline thread_local PlantedBugs planted_bugs;

}  // namespace conclave::rollout

#endif
