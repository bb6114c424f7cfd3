#pragma once

// Deliberate bugs that can be switched on one at a time, to see which test finds each. They exist
// only in the separate build of the core's sources that defines CONCLAVE_PLANTED_BUGS; in the
// shipped library every CONCLAVE_PLANTED(…) is the constant false.
//
// Use CONCLAVE_PLANTED only in source files, never in headers: then code that is compiled once can
// be linked with either build.
#ifdef CONCLAVE_PLANTED_BUGS

namespace conclave {

struct PlantedBugs {
  // raft: votes
  bool votes_twice = false;            // grants votes to several candidates in one term
  bool vote_needs_no_sync = false;     // the driver need not sync a vote before it is sent
  bool votes_for_older_log = false;    // votes for a candidate that lacks committed entries
  bool log_length_alone = false;       // compares logs by length and ignores the terms
  bool old_vote_counts = false;        // counts votes that were granted in an earlier term
  bool leads_before_own_vote = false;  // leads before its own vote is on disk
  bool half_elects = false;            // half of an even number of voters elects a leader
  bool damaged_member_votes = false;   // a member with a damaged disk still votes
  bool damaged_member_counts = false;  // a damaged member counts towards majorities
  bool hands_over_too_early = false;   // transfers leadership to a successor whose log is behind
  // raft: changes of the configuration
  bool config_commit_needs_no_sync = false;  // applies a change before its commit index is on disk
  // raft: the log
  bool acknowledges_before_sync = false;     // acknowledges an append that is not on disk yet
  bool leader_counts_unsynced = false;       // a leader counts its own entries before the sync
  bool acknowledges_whole_log = false;       // acknowledges entries that the append did not cover
  bool minority_commits = false;             // one member less than a majority commits
  bool one_half_commits = false;             // one half of a joint configuration commits alone
  bool commits_older_term = false;           // commits older entries by counting (paper, figure 8)
  bool heartbeat_commits_unmatched = false;  // commits beyond the follower's known match
  bool applies_unsynced = false;             // applies entries that are not on its own disk yet
  bool applies_uncommitted = false;   // applies and answers entries that only its own disk has
  bool old_append_truncates = false;  // a delayed append cuts off the entries after it
  bool overwritten_counts_as_synced = false;  // an overwritten entry's sync counts
  bool older_snapshot_installed = false;      // installs a snapshot older than its commit index
  bool changes_overlap = false;   // accepts a configuration change while another is pending
  bool learner_is_voter = false;  // a learner votes from the moment it is added
  // raft: reads
  bool reads_without_quorum = false;     // answers reads without confirming that it still leads
  bool reads_before_own_commit = false;  // a new leader answers reads before it commits an entry

  // replica
  bool read_ids_reused = false;              // an old ReadIndex response is taken for a new one
  bool reads_before_applied = false;         // answers a read before its index is applied
  bool forward_appended_twice = false;       // appends a write twice if the network doubles it
  bool resent_at_election = false;           // proposes a write again that may still commit
  bool timeout_reported_as_refusal = false;  // reports an unknown outcome as "not carried out"
  // an entry proposed before a restart answers a new call
  bool entry_before_restart_answers = false;
  bool wiped_member_heard = false;   // accepts messages from a member that lost its data
  bool progress_goes_back = false;   // tells a watcher a lower progress than another member did
  bool vote_back_too_early = false;  // a damaged member votes before it has caught up
  bool lost_parts_taken_for_new = false;    // a member without log and store starts as a new one
  bool founds_despite_silence = false;      // an empty member founds without all peers' answers
  bool founds_despite_history = false;      // an empty member founds although a peer has entries
  bool level_ignores_absent = false;        // the cluster's level rises while a member is away
  bool proposes_above_level = false;        // proposes an entry that an older member cannot apply
  bool snapshot_lacks_leases = false;       // a snapshot omits the leases
  bool snapshot_lacks_accounts = false;     // a snapshot omits users and rights
  bool entry_needs_no_right = false;        // applies entries without checking their user's rights
  bool snapshot_before_store = false;       // reads a snapshot before the store has its state
  bool watchers_miss_snapshot = false;      // watchers never learn what a snapshot skipped
  bool log_installed_first = false;         // a snapshot replaces the log before the store
  bool applied_index_apart = false;         // commits the applied index apart from its data
  bool log_released_too_early = false;      // drops entries that the disk may not have yet
  bool start_proves_commit = false;         // trusts a commit that may only be in the cache
  bool snapshot_members_unnoticed = false;  // links ignore members that came with a snapshot
  bool stall_counts_in_full = false;        // cluster time jumps by the whole length of a stall
  bool lease_time_lost = false;             // a new leader ignores the time in heartbeats
  bool deposed_time_counts = false;         // uses the time of a leader deposed earlier
  bool election_renews_leases = false;      // a new leader renews every lease for its whole TTL
  bool expires_one_by_one = false;          // expires one lease per entry, however many are due
  bool lost_expiry_awaited = false;         // a new leader waits for an expiry that was lost
  bool keys_lose_lease_at_start = false;    // after a restart, keys outlive their lease
  bool detach_forgotten = false;            // a key is still deleted with its former lease
  bool quota_ignores_under_way = false;     // the quota ignores writes that are not applied yet
  // a full member that receives no writes raises no alarm
  bool quota_alarm_needs_a_request = false;
  bool turn_taken_unseen = false;    // a lock is granted without a check for older waiters
  bool turn_kept_by_nobody = false;  // a client that stops waiting for a lock stays in the queue
  bool turn_kept_at_stop = false;    // a member that stops leaves its waiters in the queue
  bool hung_store_keeps_leader = false;  // a leader whose store hangs never hands over
  bool turn_taken_back = false;          // a cancelled call removes the key of a later one
  // a member that applies nothing does not notice it, and keeps its watch streams
  bool stalled_member_keeps_streams = false;
  // a Lock call that was given up leaves its key if a snapshot covers its entry
  bool turn_kept_after_snapshot = false;

  // lease
  bool expiry_not_checked_again = false;  // expires a lease that was renewed after the proposal
  bool renews_ended_lease = false;        // confirms the renewal of a lease that no longer exists

  // wal
  bool skips_sync = false;            // reports entries as durable without a sync
  bool new_segment_unsynced = false;  // a new segment's name may vanish in a power cut
  bool torn_record_taken = false;     // accepts a record with a wrong checksum
  bool good_entry_dropped = false;    // recovery drops one entry more than was overwritten
  bool tail_left_in_cache = false;    // recovery returns entries that may not be on disk

  // mvcc
  bool last_event_lost = false;             // drops the last event of a revision with several
  bool catch_up_skips_revision = false;     // a lagging watcher misses a revision after each page
  bool catch_up_reads_store_alone = false;  // a lagging watcher misses uncommitted batches
  bool overflow_loses_revision = false;     // a watcher whose queue overflows loses a revision
  bool progress_overtakes_events = false;   // reports progress while events are pending
  bool previous_value_is_own = false;       // an event's previous value is its new one
  bool compaction_takes_visible = false;    // deletes versions that can still be read
  bool compaction_takes_deletion = false;   // forgets a deletion at the compacted revision
  bool compaction_forgotten = false;        // forgets the compacted revision in a restart
  bool compare_sees_older = false;          // compares against an older state than the current one
  bool own_changes_unseen = false;          // a transaction's ranges do not see its own writes
  bool later_changes_seen = false;          // a transaction's ranges see the writes after them
  bool half_entry_visible = false;          // readers see an entry that is only partly applied
  bool half_entry_committed = false;        // a batch holds a part of an entry
  bool failed_response_is_refusal = false;  // a write whose response failed seems not to be done
  bool copies_are_free = false;             // the quota ignores what ignore_value copies
  bool second_history_ignored = false;      // a member that sees two histories does not halt
};

inline PlantedBugs planted_bugs;

}  // namespace conclave

// Finds the `planted_bugs` of the nearest enclosing namespace that has one.
#define CONCLAVE_PLANTED(bug) (planted_bugs.bug)
#else
#define CONCLAVE_PLANTED(bug) false
#endif
