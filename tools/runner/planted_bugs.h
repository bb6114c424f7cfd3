#pragma once

#include "conclave/base/planted_bugs.h"

// Bugs that a test switches on to show that the simulation finds them; see session/planted_bugs.h.
#ifdef CONCLAVE_PLANTED_BUGS

namespace conclave::runner {

struct PlantedBugs {
  // A waiter that has lost its session queues again as soon as it has a new one.
  bool requeues_at_once = false;
  // The exit status of a command that an outage has ended counts as its own end.
  bool free_after_outage = false;
  // So does that of a command that was told to end by a signal.
  bool free_after_signal = false;
  // A pinned permit that the store has forgotten counts as taken away.
  bool forgotten_is_taken = false;
  // One that was taken away counts as forgotten, and is put back.
  bool taken_is_forgotten = false;
  // An old state file brings back a pinned permit whose run is over.
  bool old_pin_comes_back = false;
  // An overdue run that succeeds is removed before it is counted.
  bool finish_uncounted = false;
  // The checkpoint is copied to the store only when the command changes it.
  bool checkpoint_copied_once = false;
  // After an outage, a waiter asks for a pinned permit before the hosts at work have theirs back.
  bool asks_before_reinstatement = false;
  // A process goes on with a pinned permit that another process of its host still uses.
  bool shares_token = false;
  // A process that has lost its session keeps the other processes of its host from the permit.
  bool keeps_token_lock = false;
  // A process exits with 0 although the store may not have freed its durable permit.
  bool unrecorded_is_success = false;
  // A rollout's host goes on with its saved run without asking the store.
  bool resumes_unconfirmed = false;
  // It reports a success although it has not rebooted yet.
  bool done_before_reboot = false;
  // It begins its command again although the version was withdrawn.
  bool begins_withdrawn_version = false;
  // It starts its command while its instances are in service.
  bool skips_drain = false;
  // It puts its instances back before they report themselves up.
  bool puts_back_before_up = false;
  // It begins its command although the rollout was stopped during the drain.
  bool begins_after_stop = false;
  // It does not drain an instance that registers during the upgrade.
  bool misses_late_instance = false;
  // Its success leaves the drain of a rollout that was deleted.
  bool leaves_earlier_drains = false;
  // Its success ends the drain of another upgrade that is still running.
  bool ends_running_drain = false;
  // Its success ends the drain of another rollout, in which the host has failed.
  bool ends_drain_of_other_plan = false;
  // An instance that returns under a new id escapes the drain of another rollout.
  bool successor_escapes_drain = false;
  // It recognizes another rollout's drain of an instance that has gone only by the host's id.
  bool knows_drain_by_id_only = false;
  // A new instance inherits a drain although the instance that it replaces was in service.
  bool inherits_outdated_drain = false;
  // A new instance inherits nothing from a rollout in which the host still has a permit.
  bool permit_prevents_inheritance = false;
  // It stays drained after an operator's retry, because a standing plan has no more work for it.
  bool stays_drained_after_retry = false;
  // After a power cut at its admission, it does not look for that permit.
  bool forgets_request = false;
  // It waits for an instance that was not up before the drain.
  bool awaits_idle_instance = false;
  // A demotion that has failed counts as done.
  bool failed_demotion_counts = false;
  // A candidate whose demotion still fails exits as if it had succeeded.
  bool forgets_failed_demotion = false;
  // The guardian waits for the candidate's order to stop, whatever the time.
  bool demotes_on_order_only = false;
  // A demotion goes on beyond the deadline.
  bool demotion_outlasts_deadline = false;
  // A follow hook runs on after its leader's term has ended.
  bool follow_outlasts_term = false;
  // The guardian confirms a pause, but keeps the term's deadline.
  bool keeps_deadline_in_pause = false;
  // Each recovery of the check repeats the follow hook, also if that hook made the check fail.
  bool excuses_no_restart = false;
};

inline thread_local PlantedBugs planted_bugs;

}  // namespace conclave::runner

#endif
