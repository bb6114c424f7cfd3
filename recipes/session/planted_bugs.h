#pragma once

#include "conclave/base/planted_bugs.h"

// Bugs that a test switches on to show that the simulation finds them. They exist only in that
// test's own build of these sources, with CONCLAVE_PLANTED_BUGS defined. base/planted_bugs.h says
// how the sources ask for them, and why the shipped library has none.
#ifdef CONCLAVE_PLANTED_BUGS

namespace conclave::session {

struct PlantedBugs {
  // A waiter does not notice that its own key is gone or its session lost.
  bool wait_on_predecessor_only = false;
  // A release deletes all keys of the session under the name, without a compare.
  bool release_by_name = false;
  // A session counts as valid until the store says that the lease is gone.
  bool ignore_expiry = false;
  // A wait that ends early leaves its key.
  bool forget_cancelled_key = false;
  // A key whose creation was never answered is removed once and not watched for.
  bool forget_strays = false;
  // A waiter waits for keys without a lease, which no client's death removes.
  bool wait_for_strays = false;
  // A contender takes the turn without deleting a former holder's key that has lost its lease, so
  // the former holder's guard still holds.
  bool pass_over_debris = false;
  // Validity counts from the receipt of a renewal's answer, not from the sending of the renewal.
  bool validity_from_receipt = false;
  // A reader takes the keys of other clients for readers.
  bool reader_passes_foreigners = false;
  // A reader joins those that hold, although a writer waits ahead of it.
  bool reader_passes_waiting_writer = false;
  // A reader looks for writers only among the nearest keys.
  bool reader_reads_one_page = false;
  // A reader goes on waiting for a writer that has become a reader.
  bool reader_misses_downgrade = false;
  // A contender for several names waits in the first queue only.
  bool set_waits_for_first = false;
  // A contender for several names also waits for younger keys, so two can wait for each other.
  bool set_waits_for_younger = false;
  // A contender for several names removes only its first key.
  bool set_leaves_keys = false;
  // A holder that loses one of its names gives up the others at once, while it is still at work.
  bool set_drops_all_on_loss = false;
  // A cancelled wait calls its handler, but its claim goes on.
  bool cancel_only_answers = false;
  // A waiter takes the turn when the key next to it goes, although older ones are left.
  bool predecessor_stands_for_all = false;
  // A waiter judges by events although it has read only the nearest keys.
  bool follows_part_of_queue = false;
  // A waiter takes the turn in the middle of a revision, which goes on to delete its own key.
  bool judges_single_events = false;
  // A waiter relies on a watch that began after its read.
  bool follower_overlooks_gap = false;
  // A waiter takes the deletion of an earlier key of the same name for that of its predecessor.
  bool follower_gets_old_events = false;
  // A holder that began without a watch never opens one.
  bool holder_never_watches = false;
  // A key is used again although a request that creates it may be under way.
  bool reuses_uncertain_key = false;
  // A contender takes an earlier contender's key, which a restore has brought back, for its own.
  bool adopts_earlier_key = false;
  // A waiter that gets its turn does not make up for the renewals that it has left out.
  bool new_holder_stays_relaxed = false;
};

inline thread_local PlantedBugs planted_bugs;

}  // namespace conclave::session

#endif
