#pragma once

#include "conclave/base/planted_bugs.h"

// Bugs that a test switches on to show that the simulation finds them; see session/planted_bugs.h.
#ifdef CONCLAVE_PLANTED_BUGS

namespace conclave::semaphore {

struct PlantedBugs {
  // The first waiter admits itself although others were admitted since it read the holders.
  bool overlook_newer_holders = false;
  // … although the limit has changed since.
  bool overlook_new_limit = false;
  // The first waiter does not hear of a new limit.
  bool sleep_through_new_limit = false;
  // A contender that was admitted and got no answer queues again.
  bool forget_own_permit = false;
  // A delayed request to queue is carried out for a contender that holds already.
  bool enter_beside_own_permit = false;
  // The gate does not look at the zone again.
  bool zone_checked_once = false;
  // A waiter goes through the gate although somebody older stands there.
  bool overtake_at_gate = false;
  // A wait that ends early leaves its keys.
  bool leave_keys = false;
  // A key whose creation was never answered is removed once and not watched for.
  bool forget_late_requests = false;
  // Holders that died are not counted as failures.
  bool forget_the_dead = false;
  // The first waiter takes the place of a holder that has gone without reading how its run ended.
  bool admit_before_counting = false;
  // A deadline has no timer, so each contender judges it by its own wall clock.
  bool deadline_by_wall_clock = false;
  // A try is refused whenever somebody waits, although there is room for both.
  bool refuse_behind_waiters = false;
  // A waiter passes a stalled one, and takes the room that those ahead need.
  bool pass_without_room = false;
  // A batch goes on behind a waiter that does not fit, or that admits itself.
  bool batch_passes_waiters = false;
  // A batch counts each waiter as a weight of 1.
  bool batch_ignores_weights = false;
  // The waiters of a batch get the same slot.
  bool batch_shares_a_slot = false;
  // A batch admits a waiter that has left the queue.
  bool batch_admits_the_departed = false;
  // A waiter that gives up does not expect that another has just admitted it.
  bool overlook_admission_by_another = false;
  // A contender does not expect that a key from its delayed entry gets admitted by another.
  bool overlook_admission_of_late_entry = false;
  // A contender believes a table of holders that still has some who have left.
  bool trust_stale_holders = false;
};

inline thread_local PlantedBugs planted_bugs;

}  // namespace conclave::semaphore

#endif
