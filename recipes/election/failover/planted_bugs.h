#pragma once

#include "conclave/base/planted_bugs.h"

// Bugs that a test switches on to show that the simulation finds them; see session/planted_bugs.h.
#ifdef CONCLAVE_PLANTED_BUGS

namespace conclave::election {

struct PlantedBugs {
  // A candidate takes the turn although a better one waits.
  bool ignores_priority = false;
  // A turn that was passed or handed over is passed on again.
  bool passes_given_turn = false;
  // A candidate leads after all although its passing of the turn may still arrive.
  bool leads_after_unanswered_pass = false;
  // The keys of foreign candidates are deleted, too.
  bool displaces_foreigners = false;
  // A better candidate displaces the leader whom an operator has chosen.
  bool preempts_operators_choice = false;
  // Numbers that change displace leaders without a limit.
  bool preempts_without_end = false;
  // The turn is handed over although the demotion has failed.
  bool hands_over_undemoted = false;
  // A candidate campaigns while its demotion is being repeated.
  bool campaigns_undemoted = false;
  // A leader that fails its check goes on.
  bool unhealthy_leader_stays = false;
  // A candidate leads although it has promised not to.
  bool breaks_promise = false;
  // A new process overlooks that its predecessor may have promised.
  bool forgets_predecessors_promise = false;
  // A candidate promises although it reaches the cluster.
  bool promises_with_cluster = false;
  // A candidate promises although it has seen the leader's term end.
  bool promises_after_term = false;
  // A candidate that the leader does not ask leads without waiting for the others.
  bool unlisted_leads = false;
  // A candidate releases the roster while its promise still runs.
  bool releases_early = false;
  // A candidate believes a wiped store that there is no roster.
  bool forgets_lost_roster = false;
  // A request is granted again when it is replayed.
  bool answers_old_question = false;
  // The HMAC of a message is not checked.
  bool trusts_any_message = false;
  // The deadline moves before all peers have promised.
  bool one_promise_suffices = false;
  // A promise counts from its arrival.
  bool promise_from_receipt = false;
  // The leader overlooks that a roster which it has sent may have been stored.
  bool asks_stored_roster_only = false;
  // The leader changes the roster while its deadline rests on promises of the former peers.
  bool lists_beyond_lease = false;
  // The failsafe mode stays on although a candidate lacks it.
  bool overlooks_missing_flag = false;
  // Followers do not wait for the leader's promotion.
  bool follows_unpromoted = false;
  // The leader is announced before its promotion has succeeded.
  bool announces_unpromoted = false;
  // The demotion begins while the leader is still announced.
  bool demotes_announced = false;
  // A candidate campaigns while the demotion that an earlier process has left is still due.
  bool ignores_inherited_demotion = false;
  // The lease of a lost session is revoked before the demotion.
  bool revokes_undemoted = false;
  // A candidate that has lost its session campaigns again without a delay.
  bool requeues_at_once = false;
  // No candidate is ever out of sync.
  bool everybody_is_in_sync = false;
  // An attempt to follow counts although it has failed.
  bool failed_follower_is_in_sync = false;
  // A candidate that has not followed the leader preempts it.
  bool preempts_out_of_sync = false;
  // The first candidate to come back leads, although the cluster remembers a better one.
  bool waits_for_nobody = false;
  // A candidate leads however far it is behind.
  bool ignores_max_lag = false;
  // Under a maximum lag, positions from before the end of the term decide.
  bool chooses_by_old_positions = false;
  // A position counts although it was read before or during the candidate's last hook.
  bool trusts_position_before_hook = false;
  // A paused leader is promoted again although a follower has data that it lacks.
  bool resumes_behind_follower = false;
  // Under a maximum lag, a hand-over does not wait for the successor.
  bool hands_over_at_once = false;
  // A candidate that is only to follow campaigns.
  bool never_lead_leads = false;
  // Nothing is written back to a store that was wiped or restored.
  bool trusts_wiped_store = false;
  // Under a maximum lag, a candidate leads at once if the store remembers no term.
  bool trusts_empty_store = false;
  // A leader that was chosen in a wiped store goes on, although it was too far behind.
  bool stale_leader_stays = false;
  // A term that is recorded late counts as later than the one that is running.
  bool late_term_comes_last = false;
  // A new process overlooks that its predecessor's term has no finished demotion.
  bool forgets_predecessors_term = false;
  // A candidate is promoted during a pause.
  bool promotes_in_pause = false;
  // A pause ends without force although its leader has no process.
  bool resumes_without_leader = false;
  // A paused leader's key is moved back to its session before the guardian has a deadline.
  bool resumes_unguarded = false;
  // The maximum lag also holds back a candidate that an operator has forced.
  bool ignores_force = false;
  // A leader hands over although its service has not prepared for that, or has refused.
  bool hands_over_unprepared = false;
  // A leader steps down for the next in the queue, although another is better.
  bool steps_down_to_next = false;
  // The last leader's record is pruned like any other.
  bool prunes_last_leader = false;
  // Any number of absent candidates is remembered.
  bool keeps_all_records = false;
  // A running follow hook breaks no tie.
  bool ignores_running_follow_hook = false;
  // A leader whose machine is drained does not hand over.
  bool leader_ignores_drain = false;
  // It hands over to a candidate that is still following it, or whose position is unknown.
  bool drain_picks_anybody = false;
  // It repeats a hand-over that has failed, and so keeps stopping its service.
  bool drain_retries_hand_over = false;
  // It hands over although an operator has just chosen it.
  bool drain_overrules_operator = false;
  // A drained candidate is as good a successor as any other.
  bool ranks_ignore_drain = false;
  // Under a maximum lag, a running replica whose reading fails is passed over at once.
  bool passes_over_unread = false;
  // Under a maximum lag, a replica that is ahead but unhealthy is passed over at once.
  bool passes_over_unhealthy = false;
  // Without a maximum lag, a candidate whose reading fails waits for nobody.
  bool unread_leads_at_once = false;
  // Without a maximum lag, a service that thaws waits for nobody.
  bool thawed_leads_at_once = false;
  // Without a maximum lag, a service is promoted although it has long been silent.
  bool promotes_frozen = false;
  // A service without a position leads although better candidates are just starting.
  bool silent_overtakes_starting = false;
  // Under a maximum lag, a candidate keeps the turn for as long as its reading hangs.
  bool hung_reading_keeps_turn = false;
  // One holder more than allowed may have writes that the new leader lacks.
  bool needs_one_report_less = false;
  // A holder reports its position while it still replicates the former leader.
  bool reports_attached = false;
  // A candidate follows a leader before the store has that upstream.
  bool follows_unrecorded = false;
  // A candidate drops its former upstream as soon as it is told to follow another leader.
  bool forgets_former_upstream = false;
  // A holder counts although it reports less than it had.
  bool counts_lost_copy = false;
  // A term decides although it had too few holders to acknowledge a write.
  bool last_term_always_decides = false;
  // A term whose promotion is not recorded is taken to have acknowledged nothing.
  bool ignores_unnoticed_promotion = false;
  // Without a maximum lag, a paused leader is promoted again although it has lost its data.
  bool resumes_emptied_leader = false;
  // A pause ends although only a candidate that cannot lead still has the data.
  bool resumes_without_data = false;
  // A leader that counts anew after a pause is still measured by its earlier position.
  bool keeps_position_over_promotion = false;
  // The lease of a lost session is not revoked again when the cluster is back.
  bool waits_for_own_lease = false;
  // A candidate keeps its delay after an outage although everybody has reported.
  bool waits_although_all_report = false;
  // A new process waits until the lease of its predecessor expires.
  bool waits_for_predecessors_lease = false;
  // A new process revokes its predecessor's lease before the service has been demoted.
  bool revokes_predecessor_undemoted = false;
  // Positions of different histories are compared.
  bool ignores_histories = false;
  // A candidate that is loading its data counts as absent.
  bool overtakes_loading = false;
  // The key is given up as soon as one attempt to demote has failed.
  bool leaves_at_first_failure = false;
  // A candidate takes its own demotion for that of a leader with the same value and host name.
  bool demotes_for_clone = false;
  // A promise ends when its leader is elected again.
  bool promise_ends_with_term = false;
  // The lag is measured from the last position that the leader could store.
  bool trusts_stored_position = false;
};

inline thread_local PlantedBugs planted_bugs;

}  // namespace conclave::election

#endif
