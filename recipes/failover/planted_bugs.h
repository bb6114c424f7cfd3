#pragma once

#include "conclave/base/planted_bugs.h"

// Bugs that a test switches on to show that the simulation finds them; see session/planted_bugs.h.
#ifdef CONCLAVE_PLANTED_BUGS

namespace conclave::election {

struct PlantedBugs {
  // The first candidate leads although a better candidate is waiting.
  bool ignores_priority = false;
  // A candidate that was chosen as successor gives way again.
  bool passes_given_turn = false;
  // A candidate leads although its timed-out transaction to give way may still delete its key.
  bool leads_after_unanswered_pass = false;
  // A hand-over also deletes the keys of clients such as etcdctl.
  bool displaces_foreigners = false;
  // A better candidate displaces the leader whom an operator has chosen.
  bool preempts_operators_choice = false;
  // Candidates whose priorities keep changing take the leadership from each other without limit.
  bool preempts_without_end = false;
  // The leader hands over although its demotion has failed.
  bool hands_over_undemoted = false;
  // A candidate campaigns while its demotion is being repeated.
  bool campaigns_undemoted = false;
  // A leader keeps leading although its health check fails.
  bool unhealthy_leader_stays = false;
  // In failsafe mode, a candidate leads although it has promised the leader not to.
  bool breaks_promise = false;
  // A restarted candidate ignores that its previous process may have promised not to lead.
  bool forgets_predecessors_promise = false;
  // A restarted candidate takes its earlier process for dead although its peers have not restarted.
  bool one_restart_suffices = false;
  // Restarted candidates give the last leader no time to show that it is alive.
  bool trusts_restarts_at_once = false;
  // In failsafe mode, a candidate promises not to lead although it can reach the cluster.
  bool promises_with_cluster = false;
  // A candidate promises not to lead although it has seen the leader's term end.
  bool promises_after_term = false;
  // In failsafe mode, a candidate that is not on the leader's peer list leads without waiting.
  bool unlisted_leads = false;
  // In failsafe mode, a candidate announces too early that its promise not to lead has expired.
  bool releases_early = false;
  // After the store is wiped, a candidate forgets that the leader was in failsafe mode.
  bool forgets_lost_roster = false;
  // In failsafe mode, a follower grants a replayed request for a promise not to lead.
  bool answers_old_question = false;
  // The HMAC of a message is not checked.
  bool trusts_any_message = false;
  // In failsafe mode, the leader keeps leading after its lease has expired, although only some of
  // its peers have promised not to lead.
  bool one_promise_suffices = false;
  // In failsafe mode, a peer's promise not to lead is timed from its reply, not from the request.
  bool promise_from_receipt = false;
  // The leader ignores that an unanswered write of its list of peers may have succeeded.
  bool asks_stored_roster_only = false;
  // In failsafe mode, a leader that relies on its peers' promises not to lead, instead of on its
  // lease, adds a peer that has made no promise.
  bool lists_beyond_lease = false;
  // Failsafe mode stays on although a candidate was started without --failsafe.
  bool overlooks_missing_flag = false;
  // Followers do not wait for the leader's promotion.
  bool follows_unpromoted = false;
  // The leader is published for service discovery before its promotion has succeeded.
  bool announces_unpromoted = false;
  // The demotion begins while the leader is still published for service discovery.
  bool demotes_announced = false;
  // A candidate campaigns before the demotion that its previous process began has finished.
  bool ignores_inherited_demotion = false;
  // The lease of a lost session is revoked before the demotion.
  bool revokes_undemoted = false;
  // A candidate that has lost its session campaigns again without a delay.
  bool requeues_at_once = false;
  // No candidate is ever out of sync.
  bool everybody_is_in_sync = false;
  // A candidate counts as in sync although its --on-follower hook has failed.
  bool failed_follower_is_in_sync = false;
  // A candidate preempts a leader that it has not followed.
  bool preempts_out_of_sync = false;
  // After an outage, the first candidate to restart leads without waiting for a known better one.
  bool waits_for_nobody = false;
  // A candidate leads however far it is behind.
  bool ignores_max_lag = false;
  // With --max-lag, the next leader is chosen by replication positions read before the term ended.
  bool chooses_by_old_positions = false;
  // A replication position is trusted although a hook may have changed the data since it was read.
  bool trusts_position_before_hook = false;
  // When paused failover resumes, the leader keeps leading although a follower has more data.
  bool resumes_behind_follower = false;
  // With a maximum lag, a hand-over does not wait for the successor to catch up.
  bool hands_over_at_once = false;
  // A candidate with --never-lead campaigns.
  bool never_lead_leads = false;
  // Nothing is written back to a store that was wiped or restored.
  bool trusts_wiped_store = false;
  // With --max-lag, a candidate that finds the store empty does not wait in case it was wiped.
  bool trusts_empty_store = false;
  // A leader that was elected in a wiped store keeps leading, although it was too far behind.
  bool stale_leader_stays = false;
  // A past term that reaches the store late is listed after the current term, as if it were newer.
  bool late_term_comes_last = false;
  // A restarted candidate ignores that its previous process never finished its demotion.
  bool forgets_predecessors_term = false;
  // A candidate is promoted while an operator has paused failover.
  bool promotes_in_pause = false;
  // Paused failover resumes without --force although the leader's `elect` process is not running.
  bool resumes_without_leader = false;
  // When an operator resumes failover, the leader goes back to a lease that can expire before it
  // has started the watchdog that demotes the service if this process dies.
  bool resumes_unguarded = false;
  // The maximum lag also blocks a candidate that an operator has chosen with --force.
  bool ignores_force = false;
  // A leader hands over although its service has not prepared for that, or has refused.
  bool hands_over_unprepared = false;
  // A leader steps down for the next in the queue, although another is better.
  bool steps_down_to_next = false;
  // The last leader's stored Entry is pruned like that of any other stopped candidate.
  bool prunes_last_leader = false;
  // The stored entries of stopped candidates are not limited in number.
  bool keeps_all_records = false;
  // Of two equal candidates, the one whose --on-follower hook is still running may be chosen.
  bool ignores_running_follow_hook = false;
  // A leader does not hand over when a rollout wants its host out of service.
  bool leader_ignores_drain = false;
  // To free its host for a rollout, a leader hands over to a replica that may be out of sync.
  bool drain_picks_anybody = false;
  // To free its host for a rollout, a leader retries a failed hand-over, demoting itself each time.
  bool drain_retries_hand_over = false;
  // A leader hands over to free its host for a rollout, although an operator has just chosen it.
  bool drain_overrules_operator = false;
  // The choice of a successor ignores that a rollout is taking a candidate's host out of service.
  bool ranks_ignore_drain = false;
  // With a maximum lag, a failover does not wait for a replica that fails to read its position.
  bool passes_over_unread = false;
  // With a maximum lag, a failover does not wait for a replica that is ahead but unhealthy.
  bool passes_over_unhealthy = false;
  // Without --max-lag, a candidate with an unreadable replication position does not wait for a
  // better one.
  bool unread_leads_at_once = false;
  // Without --max-lag, a service that recovers from a hang does not wait for a better candidate.
  bool thawed_leads_at_once = false;
  // Without --max-lag, a service is promoted although it has stopped answering replication position
  // queries.
  bool promotes_frozen = false;
  // A service without a replication position leads although better candidates are just starting.
  bool silent_overtakes_starting = false;
  // With --max-lag, a candidate blocks the queue for as long as reading its replication position
  // hangs.
  bool hung_reading_keeps_turn = false;
  // With --copies=N, a candidate leads although N replicas may have writes that it lacks.
  bool needs_one_report_less = false;
  // With --copies, a replica reports its position while it still replicates the former leader.
  bool reports_attached = false;
  // With --copies, a candidate follows a leader before it has stored that it does.
  bool follows_unrecorded = false;
  // A replica stops listing the old leader as its source before it has switched to the new one.
  bool forgets_former_upstream = false;
  // With --copies, a candidate compares its position with that of a replica that has lost data.
  bool counts_lost_copy = false;
  // With --copies, a failover checks only the last term's replicas for newer writes, even if that
  // term had too few replicas to acknowledge any write.
  bool last_term_always_decides = false;
  // With --copies, a leader is assumed to have accepted no writes if its promotion was not stored.
  bool ignores_unnoticed_promotion = false;
  // Without --max-lag, a leader that lost its data while failover was paused leads on resuming.
  bool resumes_emptied_leader = false;
  // --resume succeeds although the only candidate that still has the data cannot lead.
  bool resumes_without_data = false;
  // A promotion resets the service's replication offset, but the old, higher offset stays stored.
  bool keeps_position_over_promotion = false;
  // A candidate that failed to revoke its old lease in an outage does not try again afterwards.
  bool waits_for_own_lease = false;
  // After an outage, a candidate delays its campaign although no former leader can be active.
  bool waits_although_all_report = false;
  // A new process waits until the lease of its predecessor expires.
  bool waits_for_predecessors_lease = false;
  // A process waits for an earlier lease of its own, which a restore has brought back.
  bool waits_for_restored_lease = false;
  // A new process revokes its predecessor's lease before the service has been demoted.
  bool revokes_predecessor_undemoted = false;
  // Positions from different replication histories are compared.
  bool ignores_histories = false;
  // Only the latest name that the leader has given to its history counts.
  bool forgets_earlier_names = false;
  // The former names that a service reports for its history do not count.
  bool ignores_former_histories = false;
  // A follower is out of sync if it got a name for the history that the leader has not reported.
  bool ignores_followed_history = false;
  // A leader that restarts with the history that it had at its election is out of sync.
  bool overlooks_old_numbering = false;
  // A position from another history raises the position that is stored for the last leader.
  bool mixes_numberings = false;
  // A candidate that is behind, and has just recovered, does not wait for a better candidate.
  bool recovered_leads_at_once = false;
  // A leader that has lost its data before any replica followed it is elected again.
  bool emptied_leader_leads_again = false;
  // Such a leader goes on leading after a pause, although it is empty.
  bool resumes_empty_without_follower = false;
  // An empty service is elected, because the last leader's position is less than the maximum lag.
  bool empty_service_is_within_lag = false;
  // A candidate does not wait for a better candidate that is still loading its data.
  bool overtakes_loading = false;
  // The leader deletes its key as soon as one attempt to demote has failed.
  bool leaves_at_first_failure = false;
  // A candidate mistakes a leader on a clone of its host for itself, and records it as demoted.
  bool demotes_for_clone = false;
  // In failsafe mode, a promise not to lead ends when the same leader is re-elected.
  bool promise_ends_with_term = false;
  // In failsafe mode, lag is measured from the leader's last stored replication position, not its
  // latest.
  bool trusts_stored_position = false;
  // With --copies, a replica leads although the last leader has acknowledged writes alone.
  bool ignores_unreplicated_writes = false;
  // A leader that has acknowledged writes alone stores nothing that release 0.5 would understand.
  bool stores_no_stand_ins = false;
  // A new process forgets that its service has acknowledged writes alone.
  bool restart_forgets_unreplicated_writes = false;
  // Writes count as replicated once the leader waits for replicas again, before any has caught up.
  bool setting_ends_unreplicated_writes = false;
  // A leader that crashed while it was alone waits for its replicas before it leads again.
  bool lone_leader_awaits_replicas = false;
  // The service is told to commit alone before the store knows about it.
  bool goes_alone_unrecorded = false;
  // --go-alone ends at once if the replica that is about to be rebooted is still there.
  bool alone_ends_before_departure = false;
  // A request to go on alone also applies to the next leader.
  bool successor_goes_alone = false;
  // A successor is chosen without regard to how much it has to replay.
  bool ignores_replay_lag = false;
  // The leader is demoted while its successor still has much to replay.
  bool hands_over_before_replay = false;
  // A replica publishes the lag of its replay even if the lag is small.
  bool stores_every_replay_lag = false;
  // A candidate without hooks and without a position leads an election that judges positions.
  bool bystander_leads = false;
  // A leader that commits with too few copies hands over unasked, because it is a last resort.
  bool moves_lone_leader = false;
  // --go-alone ends when a replica has caught up that cannot acknowledge writes.
  bool alone_ends_without_acknowledger = false;
  // Candidates do not notice that a restore has removed the note about unreplicated writes.
  bool restore_hides_unreplicated_writes = false;
  // A hand-over is refused although the successor would finish its replay in a moment.
  bool refuses_short_replay = false;
  // With --copies, the first candidate waits for a better one that --copies keeps out of the queue.
  bool awaits_blocked_candidate = false;
  // With --copies, the first candidate waits a TTL for a replica whose report it does not need.
  bool awaits_needless_report = false;
  // With --copies, the wait for positions starts anew when a candidate becomes the first.
  bool wait_restarts_with_turn = false;
};

inline thread_local PlantedBugs planted_bugs;

}  // namespace conclave::election

#endif
