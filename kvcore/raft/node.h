#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/random.h"
#include "conclave/base/result.h"
#include "conclave/raft/config.h"
#include "conclave/raft/log.h"
#include "conclave/raft/message.h"
#include "conclave/raft/progress.h"
#include "conclave/raft/quorum.h"
#include "conclave/raft/read_index.h"
#include "conclave/raft/types.h"

namespace conclave::raft {

enum class Role : std::uint8_t { follower, pre_candidate, candidate, leader };

struct Options {
  NodeId id = 0;  // required, not 0
  // A follower campaigns after election_ticks to 2*election_ticks-1 ticks without a leader.
  int election_ticks = 10;
  int heartbeat_ticks = 1;  // below election_ticks
  bool pre_vote = true;
  // A leader that has not heard from a quorum for election_ticks steps down, and followers that
  // hear from a leader ignore vote requests (CheckQuorum).
  bool check_quorum = true;
  // A leader that applies its own removal (or demotion to learner) steps down at once.
  bool step_down_on_removal = true;
  // Promises that the driver has each Ready on disk before it calls the node again or applies
  // anything. Then a Ready's `committed` may include its own `entries`. For tests and simple
  // drivers.
  bool synchronous_storage = false;
  // False: Ready::committed stays empty, for a driver that reads the entries from log().
  bool copies_committed = true;
  // False: an append without entries that raises the commit index or the offer is not answered.
  // The answer would only repeat an earlier one. If that was lost, the leader asks again after a
  // heartbeat, with an append that raises neither.
  bool answers_commit_notices = true;
  std::uint64_t max_bytes_per_append = 1 << 20;  // payload bytes; one entry always fits
  std::uint64_t max_bytes_per_apply = 64
                                      << 20;    // in one Ready's `committed`; one entry always fits
  int max_inflight_messages = 256;              // appends with entries per follower, above 0
  std::uint64_t max_inflight_bytes = 64 << 20;  // 0: no bound
  std::uint64_t max_uncommitted_bytes = 256 << 20;  // above it, proposals are refused; 0: no bound
};

// The state that a node starts with.
//
// A new group: all first voters start with the same `config`, which names them, with compacted =
// {1, 1} and applied = 1, as if from a snapshot at index 1. A node that joins later starts with an
// empty state; its leader notices that and sends it a snapshot, which holds the configuration. (If
// the group began at {0, 0}, the leader would send the joining node the log from its beginning
// instead, which does not name the first voters.)
struct InitialState {
  HardState hard_state;
  ConfigState config;          // as of `applied`
  LogPosition compacted = {};  // the entry before `entries`; {0, 0} for a log from its beginning
  std::vector<Entry> entries;  // everything on disk above `compacted`
  // The last index that the state machine has applied; at least compacted.index.
  Index applied = 0;
  // The node's disk was damaged, so it has forgotten its votes and acknowledgements. Until
  // regain_vote() it does not campaign, and majorities leave it out (but see counts_voteless()).
  bool voteless = false;
};

struct SoftState {
  NodeId leader = 0;  // 0: none known
  Role role = Role::follower;

  friend bool operator==(const SoftState&, const SoftState&) = default;
};

// The answer to Node::read_index(): once the state machine has applied `index`, it may answer the
// reads of `context`, linearizably. The index need not be committed yet, and the next leader's log
// may end before it. So ask again if the leader changes first.
struct ReadState {
  std::string context;
  Index index = 0;

  friend bool operator==(const ReadState&, const ReadState&) = default;
};

// The work that a node gives its driver. The driver must keep this order:
//
//   1. `messages` may leave at once, before or while anything below happens.
//   2. On disk, in the order of the Readies, and within one Ready in this order: `snapshot`, then
//      `entries`, then `hard_state`. One sync covers them all; it may cover several Readies.
//   3. When a Ready is on disk: send its `messages_after_persist`, and call
//      Node::persisted(number). A Ready with nothing to write counts as on disk once all before it
//      are: its messages_after_persist wait for those, too.
//   4. `committed` may be applied at once, in order, whatever the disk is doing: it never reaches
//      beyond what the node knows to be on its own disk (but see Options::synchronous_storage). For
//      each entry of kind config_change, call Node::apply_config_change(); when done,
//      Node::applied(index).
//
// The next Ready may be taken, and the node be called, while earlier ones are still being written.
struct Ready {
  std::uint64_t number = 0;  // 1, 2, 3, …

  // Present if it changed since the last Ready. Need not be stored.
  std::optional<SoftState> soft_state;

  // Present if it changed. Must be on disk before messages_after_persist are sent.
  std::optional<HardState> hard_state;

  // Append these to the log on disk. They overwrite whatever the disk has at or above the index of
  // the first one.
  std::vector<Entry> entries;

  // Replace the state machine and the log on disk by this snapshot: the log becomes empty and
  // begins after snapshot->index. The driver received the snapshot's bytes before it stepped the
  // message. Until persisted(), the node hands out no later committed entries.
  std::optional<SnapshotMetadata> snapshot;

  // Send at any time; messages may be lost or doubled without harm. A `snapshot` message asks the
  // driver to stream the state; the driver may send a snapshot of a later applied index, if it says
  // so in the message. Report the end of the stream with report_snapshot().
  std::vector<Message> messages;

  // Send only when this Ready and all before it are on disk: votes and acknowledgements.
  std::vector<Message> messages_after_persist;

  std::vector<Entry> committed;
  Index last_committed = 0;  // the index of the last of them; 0: there are none
  std::vector<ReadState> read_states;

  // Whether the write must be synced before persisted(): there are entries, the term or vote
  // changed, or a configuration change is committed, which the node applies only once the commit
  // index is on disk. (A commit index alone needs no sync; a `snapshot` always does.)
  bool must_sync = false;
};

// Why a proposal or request was refused. A refused call has changed nothing.
enum class Refusal : std::uint8_t {
  not_leader = 1,
  no_leader,             // read_index on a follower that knows no leader
  transferring,          // leadership is being handed over; ask again
  too_many_uncommitted,  // Options::max_uncommitted_bytes is reached; ask again
  change_in_progress,    // an earlier configuration change is not applied yet
  impossible_change,     // the change does not fit the configuration
  not_a_member,          // this node, or the named successor, has no vote
};

// A leader's view of one node, for status pages and tests.
struct ProgressView {
  ProgressState state = ProgressState::probe;
  Index match = 0;
  Index next = 0;
  bool learner = false;
  bool paused = false;
  bool recently_active = false;
  bool reachable = false;  // heard in the last election timeout
  bool voteless = false;
  Index pending_snapshot = 0;
  std::size_t inflight = 0;
};

// A member of a Raft group, as a pure state machine: Ongaro and Ousterhout, "In Search of an
// Understandable Consensus Algorithm" (2014), with PreVote, CheckQuorum, leadership transfer,
// ReadIndex and learners of Ongaro's thesis, and joint consensus of the paper's section 6, entered
// and left by applied entries. Among two or three voters, a follower also commits by itself what
// the leader has offered; see DESIGN.md.
//
// No clock, thread, disk or socket: time is tick(), the network is step() and Ready::messages, the
// disk is Ready::entries and persisted(). Same calls and same seed, same results.
//
// Not thread-safe: one thread at a time. No call blocks. Broken invariants (a committed entry
// overwritten, a Ready persisted out of order) end the process.
//
//   Node node(options, std::move(initial), random);
//   for (;;) {
//     // On a timer: node.tick(). On a message: node.step(std::move(message)).
//     // On a request: node.propose(…).
//     while (node.has_ready()) {
//       Ready ready = node.take_ready();
//       send(ready.messages);
//       log_thread.write(ready, [number = ready.number] {  // back on this thread
//         send(messages_after_persist);
//         node.persisted(number);
//       });
//       for (const Entry& entry : ready.committed) apply(entry);
//       if (!ready.committed.empty()) node.applied(ready.committed.back().index);
//     }
//   }
class Node {
 public:
  // Starts as a follower. Ends the process if the state does not fit together (a gap in the
  // entries, a commit index beyond them): check what comes from disk first.
  Node(Options options, InitialState initial, Random random);

  // Advances time by one unit of Options::election_ticks.
  void tick();
  // Handles a received message. Old and doubled messages, and those of strangers, do no harm.
  void step(Message message);
  // Begins an election now. Does nothing on a leader or on a node that must not lead: one that has
  // no vote, is installing a snapshot, or has not applied a committed configuration change yet.
  void campaign();

  // Appends one entry per payload and returns the position of the first; the others follow it. An
  // entry that has a position may still be lost: it is committed when Ready::committed brings its
  // term and index, and lost when another term comes at that index.
  Result<LogPosition, Refusal> propose(std::vector<std::string> payloads);
  // Makes no new offer until this node has applied its whole present log. So no follower applies
  // the last entry before the leader knows that it is committed. Leader only.
  void withhold_offers();
  // Proposes a change of the configuration. Refused while an earlier one is not applied.
  Result<LogPosition, Refusal> propose_config_change(const ConfigChange& change);

  // The driver calls this for every committed entry of kind config_change, in order, as it applies
  // the entry. Returns the configuration from that index on: store it with the state of that index.
  // A change that does not fit (two leaders may each have proposed one) changes nothing, on every
  // node alike. Returns nothing if a snapshot has overtaken the index; then skip the entry.
  std::optional<ConfigState> apply_config_change(Index index, const ConfigChange& change);

  // Asks at which index a read is linearizable; the answer comes in Ready::read_states with
  // `context`. A follower forwards the question to the leader. The answer may never come (a lost
  // message, a new leader): then ask again, with a context that was never used before.
  Result<void, Refusal> read_index(std::string context);

  // Hands leadership to `successor`, once its log is up to date. Proposals are refused until then,
  // or until an election timeout has passed without success.
  Result<void, Refusal> transfer_leadership(NodeId successor);
  // For a leader whose entries do not arrive: steps down, and has `successor` campaign with the
  // log that it has. This node would win again, so it rests for four election timeouts.
  void abdicate(NodeId successor);
  // Call it when the leader is known to be gone (its process ended): the node forgets it, so that a
  // pre-vote of any node can succeed before the election timeout. No effect on a leader.
  void forget_leader();
  // From now on the node neither leads, follows nor votes. Its log stays as it is.
  void halt();
  bool is_halted() const { return is_halted_; }

  // Gives a voteless node its vote back. Call it once the node has applied an entry that was
  // proposed after it came back: then no candidate that it voted for and has forgotten can still
  // win. There must be a leader.
  void regain_vote();
  bool voteless() const { return voteless_; }
  // Call it when `peer` has lost its log: the leader then forgets what the peer had acknowledged.
  // Leader only.
  void reset_progress(NodeId peer);

  // Call it when messages to `peer` were certainly lost: the leader goes back to probing.
  void report_unreachable(NodeId peer);
  // Reports that the stream of a snapshot to `peer` ended. Success means that the peer has
  // installed it or soon will.
  void report_snapshot(NodeId peer, bool success);

  bool has_ready() const;
  // has_ready() must be true.
  Ready take_ready();
  // Reports that Ready `number` and all before it are on disk. Call it in ascending order; numbers
  // may be skipped.
  void persisted(std::uint64_t number);
  // Reports that the state machine has applied everything up to and including `index`.
  void applied(Index index);

  // Drops the log up to and including `index`, which must be applied, and which the driver must
  // have in a durable snapshot or state. A follower that needs older entries gets a snapshot.
  void compact(Index index);

  NodeId id() const { return options_.id; }
  Term term() const { return hard_state_.term; }
  NodeId vote() const { return hard_state_.vote; }
  Role role() const { return role_; }
  NodeId leader() const { return leader_; }  // 0: none known
  NodeId transferring_to() const { return transferee_; }
  const Log& log() const { return log_; }
  const ConfigState& config() const { return config_; }
  std::uint64_t uncommitted_bytes() const { return uncommitted_bytes_; }
  // How many Readies are on their way to the disk.
  std::size_t unpersisted_count() const { return unpersisted_.size(); }
  // The leader's view of every node; empty on other nodes.
  std::map<NodeId, ProgressView> progress() const;

  // Sets the random election timeout until the next change of role or term. For scenario tests.
  void set_randomized_election_ticks(int ticks) { randomized_election_ticks_ = ticks; }

 private:
  enum class Campaign : std::uint8_t { pre_election, election, transfer };

  // The contents of a Ready that the driver has taken but not yet persisted.
  struct Unpersisted {
    std::uint64_t number = 0;
    Index last_index = 0;  // 0: no entries; lowered if the log is cut in the meantime
    Index snapshot_index = 0;
    Term vote_term = 0;  // the term in which this Ready holds the node's vote for itself, or 0
    Index commit = 0;    // the hard state's; 0: none
  };

  // node.cc
  void reset(Term term);
  void become_follower(Term term, NodeId leader);
  void truncate_log(Index from);
  void randomize_election_timeout();
  void send(Message message);
  HardState hard_state() const;
  Index settled() const;      // the highest commit index that others may be told
  Index committable() const;  // the highest index that may be handed out to apply
  void check_invariants() const;

  // election.cc
  bool step_other_term(const Message& message);
  void start_campaign(Campaign kind);
  void send_vote_requests(Campaign kind);
  void handle_vote_request(const Message& message);
  void record_vote(NodeId from, bool granted);
  void learn_commit(const Message& refusal);
  bool can_campaign() const;
  bool in_lease() const;
  void become_leader();

  // replication.cc: the leader's side
  void tick_leader();
  void check_quorum_active();
  void step_leader(Message message);
  void handle_append_response(const Message& message);
  void handle_append_rejection(Progress& progress, const Message& message);
  void handle_heartbeat_response(const Message& message);
  LogPosition append_own(std::vector<Entry> entries);
  bool try_commit();
  bool send_append(NodeId to, bool even_if_empty = true);
  bool send_snapshot(NodeId to);
  void broadcast_append();
  void broadcast_commit();
  void broadcast_heartbeat();
  void handle_read_index(Message message);
  void queue_read(ReadRequest request);
  void answer_read(ReadRequest request);
  void begin_read_round();
  void confirm_reads();
  bool committed_in_own_term() const;

  // offers.cc
  bool any_two_are_quorum() const;
  bool is_quorum_with(NodeId follower) const;
  bool takes_offers(NodeId follower) const;
  void offer_persisted();
  Index maybe_committed() const;  // on a leader: the highest index that any node may have committed
  bool accept_offer(Index offer, Index matched);
  void commit_offered();
  void check_offer() const;

  // follower.cc
  void step_follower(Message message);
  void handle_append(Message message);
  void handle_heartbeat(const Message& message);
  void handle_snapshot(const Message& message);
  bool restore(const SnapshotMetadata& snapshot);
  void append_from_leader(std::vector<Entry> entries);

  // membership.cc
  void switch_config(ConfigState config);
  void rebuild_progress();
  Progress new_progress(Index next) const;
  Progress* progress_of(NodeId id);
  void leave_joint_if_due();
  bool counts(const Progress& progress) const { return !progress.voteless || counts_voteless(); }
  bool counts_voteless() const;
  bool may_have_grown() const;
  bool votes() const { return config_.is_voter(options_.id) && !voteless_; }

  const Options options_;
  Random random_;
  Log log_;
  ConfigState config_;
  Index config_index_ = 0;      // index of the entry or snapshot that config_ came with
  ConfigState applied_config_;  // as of log_.applied(); what a snapshot message names

  bool voteless_ = false;
  bool is_halted_ = false;

  HardState hard_state_;  // its commit is log_.committed(); see hard_state()
  Role role_ = Role::follower;
  NodeId leader_ = 0;
  int election_elapsed_ = 0;
  int heartbeat_elapsed_ = 0;
  int randomized_election_ticks_ = 0;
  int rest_ticks_ = 0;  // left after abdicate()
  Votes votes_received_;
  Index offer_ = 0;  // the highest of this term: made as the leader, or accepted as a follower

  // State of a leader.
  std::map<NodeId, Progress> progress_;  // every node keeps one per member; only a leader uses them
  NodeId transferee_ = 0;
  Index pending_config_index_ = 0;  // no configuration change may be proposed until it is applied
  Index withheld_ = 0;              // no offer may be made until it is applied
  std::uint64_t uncommitted_bytes_ = 0;
  ReadIndexQueue reads_;

  // To be handed out with the next Ready.
  std::vector<Message> messages_;
  std::vector<Message> messages_after_persist_;
  std::vector<ReadState> read_states_;
  Term own_vote_wanted_ = 0;  // counted once the Ready that carries it is on disk
  std::optional<SnapshotMetadata> snapshot_to_install_;  // until a Ready takes it
  Index installing_ = 0;                                 // until persisted() confirms it
  Index taken_ = 0;                                      // entries up to here went out in Readies
  Index applying_ = 0;                                   // committed entries up to here, too
  HardState hard_state_taken_;
  SoftState soft_state_taken_;
  std::uint64_t last_number_ = 0;
  std::deque<Unpersisted> unpersisted_;
};

}  // namespace conclave::raft
