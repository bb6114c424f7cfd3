#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "conclave/api/calls.h"
#include "conclave/base/clock.h"
#include "conclave/base/random.h"
#include "conclave/base/result.h"
#include "conclave/mvcc/storage.h"
#include "conclave/raft/node.h"
#include "conclave/replica/accounts/callers.h"
#include "conclave/replica/accounts/passwords.h"
#include "conclave/replica/accounts/watch_access.h"
#include "conclave/replica/core.h"
#include "conclave/replica/leases/lease_driver.h"
#include "conclave/replica/locks/own_calls.h"
#include "conclave/replica/locks/queue_writes.h"
#include "conclave/replica/locks/turns.h"
#include "conclave/replica/membership/cluster_level.h"
#include "conclave/replica/membership/departure.h"
#include "conclave/replica/membership/elections.h"
#include "conclave/replica/membership/empty_start.h"
#include "conclave/replica/membership/member_changes.h"
#include "conclave/replica/membership/paths.h"
#include "conclave/replica/membership/publication.h"
#include "conclave/replica/membership/readiness.h"
#include "conclave/replica/membership/recovery.h"
#include "conclave/replica/outbox.h"
#include "conclave/replica/reads/reads.h"
#include "conclave/replica/snapshots/snapshot_exchange.h"
#include "conclave/replica/storage/checkpoints.h"
#include "conclave/replica/storage/compactions.h"
#include "conclave/replica/storage/corruption_checks.h"
#include "conclave/replica/storage/histories.h"
#include "conclave/replica/storage/quota.h"
#include "conclave/replica/storage/stall_detector.h"
#include "conclave/replica/submission.h"
#include "conclave/replica/writes/backlog.h"
#include "conclave/replica/writes/proposals.h"
#include "conclave/watch/streams.h"

namespace conclave::replica {

// One member: consensus, state machine, leases and watches as one deterministic object. The same
// calls with the same arguments give the same outputs; a simulation drives it as the server does.
//
// A write is acknowledged only when it is durable: this member applies an entry, and answers its
// caller, only when a quorum has the entry on disk (raft::Ready) and this member's own log has
// synced it (log_persisted()). So no batch for the store holds an entry that this member's log may
// lose.
//
// The replica itself only connects its parts, each of which owns its state and works on the Core.
//
// Not thread-safe: one thread owns it. No call blocks, except reads of the Storage port.
class Replica {
 public:
  // What was found on disk. `storage` must outlive the replica.
  struct Recovered {
    raft::HardState hard_state;
    raft::LogPosition previous;  // the entry before `entries`
    std::vector<raft::Entry> entries;
  };
  static Result<std::unique_ptr<Replica>> create(Options options, const mvcc::Storage& storage,
                                                 Recovered recovered, Random random, Instant now);
  Replica(const Replica&) = delete;
  Replica& operator=(const Replica&) = delete;

  // To be called once every Options::tick. Drives elections, expiries, timeouts and automatic
  // compaction.
  void tick(Instant now);

  // Takes a call of a client. The answer comes in a later Output, usually in the next one.
  void submit(RequestId id, const api::AnyCall& call, Instant now);

  // Takes a message of another member. `data_incarnation` is the incarnation of that member's data
  // directory, which it sent when the link was made.
  void receive(raft::NodeId from, std::uint64_t data_incarnation, PeerContent content, Instant now);
  // To be called when a link to `peer` broke: messages on their way are probably lost.
  void peer_unreachable(raft::NodeId peer);
  // To be called when a link to `peer` is established.
  void peer_reached(raft::NodeId peer, Instant now) { members_.contacts().heard(peer, now); }
  // To be called with the level that `peer` shows when a link opens, and when its last one closes.
  void peer_greeted(raft::NodeId peer, Level level) { core_.peer_levels.greeted(peer, level); }
  void peer_parted(raft::NodeId peer) {
    core_.peer_levels.parted(peer);
    paths_.hide_pieces(peer, false);
  }
  // To be called, at least once a tick, if bytes of an append or a forwarded write have arrived.
  void piece_arrived(raft::NodeId from) { paths_.piece_arrived(from); }
  // To be called if the link to `peer` cannot report that.
  void hide_pieces(raft::NodeId peer) { paths_.hide_pieces(peer, true); }
  // To be called when the process of `peer` has certainly ended: if it led, another member takes
  // over at once.
  void peer_gone(raft::NodeId peer, Instant now);
  // Records that `peer` no longer accepts this member as part of the cluster. If that is believed
  // (see Departure), process() fails with `reason`.
  void dismiss(raft::NodeId peer, std::string reason, std::uint64_t witness = 0) {
    departure_.dismissed(peer, std::move(reason), witness);
  }
  // Undoes dismiss() when `peer` accepts this member again.
  void accept(raft::NodeId peer) { departure_.accepted(peer); }

  // Takes a snapshot of the present state for a client. It comes in an Output under the number
  // returned.
  std::uint64_t begin_snapshot() { return snapshots_.begin(0, 0); }
  void snapshot_ended(std::uint64_t number, bool sent) { snapshots_.ended(number, sent); }
  // To be called when the bytes of a snapshot have come from another member, with the `state` that
  // was loaded from them. An Output says whether to install or to discard it; there must not be two
  // at a time. The storage of `state` becomes this member's with the log_persisted() that completes
  // the installation.
  void snapshot_arrived(std::uint64_t data_incarnation, const SnapshotHead& head,
                        std::unique_ptr<StateMachine> state, Instant now);

  // From now on refuses new requests; those under way are still answered. A leader hands its
  // leadership over.
  void drain();
  // Whether no caller waits any more, and this member has handed its leadership over if another can
  // lead.
  bool idle() const;
  // Whether everything applied is in the store, and everything appended is in the log on disk.
  bool settled() const;
  // Refuses all pending requests. Their callers cannot know whether a proposed write will apply.
  void abandon(api::Refusal refusal);

  void log_persisted(std::uint64_t ready_number);
  void batch_committed(std::uint64_t size_bytes, std::uint64_t size_in_use_bytes) {
    checkpoints_.batch_committed(size_bytes, size_in_use_bytes, snapshots_.kept_from());
  }
  // `done` false: no copy could be made, and the store is as it was. After any other failure the
  // driver must stop the member instead.
  void defragmented(bool done, std::uint64_t size_bytes, std::uint64_t size_in_use_bytes) {
    checkpoints_.defragmented(done, size_bytes, size_in_use_bytes);
  }
  // Call this when the client that waits for `response` has gone. The replica cancels a long read,
  // and removes a lock waiter from its queue. It stops proposing a write that is in no log (there
  // was no leader, or the proposal was lost), since that could undo the client's later writes.
  void give_up(const google::protobuf::Message* response);
  // Tells the replica where the responses of calls grow. Nothing reports that there is room again,
  // so call process() every few milliseconds while has_long_reads().
  void set_rooms(ReadWalks::Rooms rooms) { reads_.set_rooms(std::move(rooms)); }
  bool has_long_reads() const { return reads_.has_long_reads(); }
  // Reports the result of an Output::PasswordJob. `text` is the new token if the password had to be
  // checked, or its hash; nothing if the password is wrong or cannot be hashed.
  void password_done(std::uint64_t number, std::optional<std::string> text, Instant now) {
    passwords_.done(number, std::move(text), now);
  }
  // Requests a batch with everything applied so far, regardless of its size and age.
  void flush() { checkpoints_.flush(); }

  // Creates a watcher, if the client may read what it wants to watch. A watcher is cancelled when
  // its client loses that right.
  void watch(watch::StreamId stream, etcdserverpb::WatchCreateRequest request,
             const api::Credentials* credentials, Instant now) {
    watch_access_.create(stream, std::move(request), credentials, now);
  }
  // Cancels a watcher, after any watch() of the stream that still waits for the client's login.
  void cancel_watch(watch::StreamId stream, std::int64_t watch_id,
                    const api::Credentials* credentials, Instant now) {
    watch_access_.cancel(stream, watch_id, credentials, now);
  }
  // Everything else about watches.
  watch::Streams& watches() { return watches_; }
  const watch::Streams& watches() const { return watches_; }
  // Whether there is more work that can be done at once: then call process() again soon.
  bool has_more() const {
    return watches_.has_more() || reads_.has_more() || compactions_.has_more() ||
           own_calls_.has_more() || turns_.has_more() || backlog_.has_more();
  }
  // When process() has to be called next, if no other call comes before: a batch for the store or
  // gathered renewals are due, or lagging watchers may read on.
  std::optional<Instant> next_deadline() const;

  // Errc::corrupt: this member met an entry that it cannot apply, its store failed a read, or its
  // log has lost entries that it had acknowledged. Errc::refused: it has no place in the cluster
  // any more, or holds other data than the others. It answers nothing from then on; the driver
  // stops it.
  Result<void> process(Instant now);
  Output take_output();

  bool is_ready() const { return core_.is_ready(); }
  // Whether clients can be served.
  bool may_serve() const { return is_ready() && core_.has_data() && !corruption_.holds_back(); }
  // Whether this member, since its start, has become able to take the place of another one.
  const Readiness& readiness() const { return readiness_; }
  // What this member tells one that has no data; see membership/empty_start.h.
  Phase phase() const;
  std::set<raft::NodeId> linked_members() const { return core_.peer_levels.linked(); }
  std::size_t missing_links() const { return core_.missing_links.size(); }
  // Whether authentication is on, or may be: then clients have to show who they are.
  bool needs_credentials() const { return core_.state.accounts().enabled() || !core_.has_data(); }
  bool has_leader() const { return core_.has_leader(); }
  // Whether this member accepts calls that require a leader. It also accepts them just after
  // startup: clients may reconnect to a restarted cluster before the first election, and a refusal
  // would make them end their watches.
  bool accepts_leader_calls(Instant now) const {
    return has_leader() || elections_.awaits_first_leader(now);
  }
  std::uint64_t timed_out_writes() const { return proposals_.timed_out(); }
  std::size_t pending_writes() const { return proposals_.callers(); }
  // Whether this member, as a follower, drops entries until its store has caught up.
  bool must_wait_for_store() const { return proposals_.must_wait_for_store(); }
  bool is_learner() const { return core_.raft.config().is_learner(core_.options.self.id); }
  // Whether this member has known no leader for so long that an election would be over. Its state
  // may then be arbitrarily old, and clients that need the newest state should ask another member.
  bool is_cut_off(Instant now) const { return elections_.is_cut_off(now); }
  // Whether this member has stopped making progress; it changes only in tick(). While the member is
  // behind, it refuses every call that needs the newest state, and the driver must end all watch
  // streams, including new ones.
  const Stall& stall() const { return core_.stall; }
  // Succeeds if this member can serve a new stream of watches now.
  api::Reply<void> check_serves_watches() const;
  // Whether an entry that removes this member has been applied. It then serves no client, and ends
  // some election timeouts later, since it may be the only member that knows of the removal.
  bool is_removed() const { return departure_.is_removed(); }
  // Whether process() fails because this data directory must never serve in the cluster again.
  bool is_banished() const { return departure_.banishment().has_value(); }
  // How often this member has given up its leadership because its paths were broken.
  std::uint64_t abdications() const { return paths_.abdications(); }
  std::uint64_t cluster_id() const { return core_.options.cluster_id; }
  // Whether this member's log lacks entries that it had acknowledged. Then process() fails.
  bool has_lost_log() const { return recovery_.has_lost_log() || histories_.has_lost_log(); }
  void halt() { core_.raft.halt(); }  // at the start, if an earlier run has halted
  // Whether a member that began with Options::repairs has its vote back, durably.
  bool is_repaired() const { return !core_.raft.voteless() && outbox_.oldest_unsynced() == 0; }
  const raft::Node& raft() const { return core_.raft; }
  const StateMachine& state() const { return core_.state; }
  // How many calls wait here for a lock or a leadership.
  std::size_t waiting_for_turns() const { return turns_.parked(); }

 private:
  Replica(Options options, const mvcc::Storage& storage, raft::InitialState initial,
          StateMachine state, Random random, Instant now);

  Result<void> check_may_run(Instant now);
  void notice_leader(Instant now);
  void detect_stall();
  void take_ready(Instant now);
  Result<void> apply_slice(Instant now);
  Result<void> apply(const raft::Entry& entry, Instant now);
  Result<void> apply_config(const raft::Entry& entry);
  void answer_applied(const PendingCalls::Pending& call, const Proposal& proposal,
                      StateMachine::Outcome& outcome, Instant now);
  void finish_installation();
  void go_on_with_own_calls(Instant now);

  // Every part in which callers wait offers callers(), expire(now) and abandon(refusal).
  template <class Self, class Visit>
  static void visit_holders(Self& self, const Visit& visit);
  std::size_t callers() const;

  Core core_;
  Backlog backlog_{core_};
  StallDetector stall_detector_{core_.options.tick};
  QueueWrites queue_writes_{core_};
  watch::Streams watches_;
  Elections elections_{core_};
  Paths paths_{core_};
  MemberChanges members_;
  Checkpoints checkpoints_;
  SnapshotExchange snapshots_{core_, checkpoints_, queue_writes_};
  Histories histories_{core_};
  Outbox outbox_{core_, snapshots_, histories_};
  Proposals proposals_;
  Publication publication_{core_, proposals_};
  LeaseDriver leases_{core_, proposals_};
  Quota quota_{core_, proposals_, checkpoints_};
  Compactions compactions_{core_, proposals_, checkpoints_, quota_};
  Callers callers_{core_};
  Passwords passwords_{core_, proposals_};
  Reads reads_{core_, checkpoints_, callers_, passwords_};
  OwnCalls own_calls_;
  Turns turns_{core_, callers_, proposals_, own_calls_};
  CorruptionChecks corruption_{core_, proposals_, reads_};
  Recovery recovery_{core_, proposals_};
  Readiness readiness_{core_};
  Departure departure_{core_};
  LevelUpgrade level_upgrade_{core_, proposals_, checkpoints_};
  WatchAccess watch_access_{core_, callers_, watches_};
  Submissions submissions_{{core_, callers_, checkpoints_, corruption_, leases_, members_,
                            own_calls_, passwords_, proposals_, quota_, reads_, turns_}};
};

}  // namespace conclave::replica
