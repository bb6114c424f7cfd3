#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "conclave/failover/candidate/role.h"
#include "conclave/failover/failsafe/roster.h"
#include "conclave/failover/rules/reason.h"
#include "conclave/failover/stored/history.h"
#include "conclave/session/fields.h"
#include "conclave/session/key_roots.h"
#include "conclave/session/queue.h"
#include "conclave/store/types.h"

namespace conclave::election {

// This file defines the keys that an election stores besides its queue (session/turn/turn_key.h).
// Values have one "name=value" per line. In <name>, the characters / + % are written %2f %2b %25.
//
//   +elect/<name>/c/<lease>-<id>   Entry: the status of a running candidate, on its lease
//   +elect/<name>/s/ready          Signal: the leader has been promoted, on its lease
//   +elect/<name>/s/request        Signal: the leader is asked to hand over
//   +elect/<name>/s/given          Signal: the first candidate has given way to a successor
//   +elect/<name>/s/memory         History: past terms, and whether failover is paused; no lease
//   +elect/<name>/s/drain/<candidate>   Drain: a rollout wants the host out of service; no lease
//   +elect/<name>/s/roster         Roster: the leader's peers in failsafe mode; no lease
//   +elect/<name>/s/alone          Signal: an operator lets the leader go on alone; no lease
//   +elect/<name>/m/<candidate>    a *record*: the candidate's last Entry; no lease
//   +elect/<name>/m/<candidate>+<n>   a *stand-in* of release 0.10, which is skipped; no lease
//
// `request` and `given` have no lease, because attaching a key to another client's lease requires
// permission for all keys of that lease. `request` names the leader's queue key, and `given` names
// the successor's. Each lapses when the key that it names is gone. The next leader deletes both.
//
// <id> is the upper half of the nonce in each queue key of the candidate. So one entry covers all
// queue keys of a session, and none of those keys is ever mistaken for that of another client.
//
// A *foreign* candidate, such as etcdctl, has a key in the queue but no entry. It does not support
// priorities and hand-overs, so it is never displaced.

struct Entry;

struct Keys {
  explicit Keys(std::string_view name);

  std::string entry(LeaseId lease, std::uint32_t id) const;
  // Returns the status key of the candidate that owns `queue_key`, or "" for a client like etcdctl.
  std::string entry_of(std::string_view queue_key) const;
  // The key that a rollout writes when it wants the candidate's host out of service.
  std::string drain(const Entry& entry) const;
  // The election-wide keys that have no lease, and so remain after all candidates have exited.
  std::vector<std::string> lasting() const { return {history, request, given, roster, alone}; }
  // The common prefix of a candidate's stand-ins, which are extra records from release 0.10.
  std::string stand_ins(const std::string& candidate) const { return records + candidate + "+"; }

  std::string queue;
  std::string root;
  std::string entries;
  std::string signals;
  std::string ready;
  std::string request;
  std::string given;
  std::string history;
  std::string records;
  std::string roster;
  std::string drains = signals + "drain/";
  std::string alone = signals + "alone";
};

// Extracts the election's name from an Entry key, a Keys::history key or a Conclave queue key.
std::optional<std::string> election_of(std::string_view key);

// A priority. nullopt ranks below every number: the priority is unknown, or a promotion has failed.
using Rank = std::optional<std::int64_t>;

// The status that a candidate publishes; KEYS.md lists the stored names. `candidate` and the fields
// after it are set only by candidates that keep state across restarts, such as those with hooks.
struct Entry {
  struct Settings {
    bool rank_changes = false;
    bool preempts = false;
    bool yields_to_drain = false;  // as leader, it hands over when a rollout needs its host
    bool must_follow = false;  // the candidate has an --on-follower hook, so it can be out of sync
    bool may_pause = false;
    bool never_leads = false;
    bool has_no_service = false;   // see CandidateConfig::has_no_service
    bool is_asynchronous = false;  // --copies 1
  };
  // The protocol features that the candidate uses. They depend on its settings, and on its release.
  struct Features {
    bool pacing = false;                 // followers may publish positions less often
    bool promises_across_terms = false;  // a promise not to lead survives a re-election
    bool unreplicated_writes = false;    // with --copies: it maintains `alone`
  };
  // Whether the replication position is up to date. An outdated one is used only for display.
  struct Reading {
    bool is_missing = false;   // the latest position query failed, or none has been made yet
    bool is_outdated = false;  // a hook may have changed the data since the query began
    TermId after_term = 0;     // the position was read after this term had ended
  };
  // The state of the --on-follower hook. After a failure it is `retrying`. This release never
  // stores `failed`, but a later one might.
  enum class FollowHook : std::uint8_t { idle, running, retrying, failed };
  struct Follower {
    FollowHook hook = FollowHook::idle;
    // The follower is keeping up with the leader, so it publishes its replication position only
    // every 20 s.
    bool keeps_up = false;
    bool is_detached = false;  // with --copies: the service has stopped replicating
    // True if the service has ever reported a replay lag. A hand-over to it then waits for
    // `replayed_for_request`.
    bool has_replay_lagged = false;
    // The revision of the latest hand-over request for which the service has finished its replay.
    std::int64_t replayed_for_request = 0;
  };
  // The state of a leader that commits with fewer copies than --copies says, or has done so.
  struct Alone {
    // Stays set until enough replicas have caught up, or the service has followed another leader.
    bool has_unreplicated_writes = false;
    bool may_be_lowered = false;  // the service may still have the setting of --go-alone
    // The revisions of the last --go-alone request that the service has carried out, and of the
    // last request that has failed.
    std::int64_t confirmed_request = 0;
    std::int64_t failed_request = 0;
  };
  // The candidate's latest term as leader.
  struct LedTerm {
    TermId term = 0;
    Rank position{};
    bool is_renumbered = false;  // the promotion reset the service's replication offsets
    std::string history{};       // the service's id for the offsets that count from that reset
    // With --copies, this is set to `term` once `position` has been read after the demotion.
    TermId final_term = 0;
    Renumbering renumbering{};
  };
  // The state of a leader whose service stays promoted while an operator has paused failover.
  struct PausedTerm {
    std::string kept_key{};     // its key in the queue, possibly from an earlier session
    bool is_confirmed = false;  // it has seen the pause, and will not demote its service
    bool is_restored = false;   // an operator has restored a backup on its service meanwhile
  };
  struct Failsafe {
    std::string address{};  // empty if the candidate does not use failsafe mode
    std::int64_t run = 0;
    // In failsafe mode, the id of a former leader's list of peers. By setting this, the candidate
    // announces that all its promises not to lead have expired.
    std::int64_t released_roster = 0;
    bool leads_without_key = false;  // the leader's key has expired, but it keeps leading
    std::int64_t ttl_ms = 0;  // 0: the mode is off, or release 0.8 or earlier has stored the record
  };

  HolderInfo process{};  // `process.label` is the candidate's value, cut to kLabelBytesMax
  Rank rank = 0;
  Settings settings{};
  Features supports{};
  Reason reason = Reason::none;  // why the candidate is not campaigning
  std::string reason_text{};
  // What the service reports about itself, such as warnings and errors. `notes.refusal` and
  // `notes.cannot_demote` are not written to the store.
  ServiceNotes notes{};

  std::string candidate{};  // a digest of the value and the host, which survives restarts
  std::optional<std::int64_t> max_lag{};
  Rank position{};  // the last replication position that was read successfully
  // The highest position that the service has had since it last switched leaders or was promoted. A
  // lower `position` means that data was lost. Empty unless `position` is lower or is outdated.
  Rank highest_position{};
  Provenance provenance{};  // `replay_lag` is 0 unless the replay is slow; see rules/replay.h
  // The history id of the leader that we have followed, if our service reported a different id at
  // the time. The value stays valid until our service's id changes again.
  std::string followed_history{};
  Reading reading{};
  Follower follower{};
  LedTerm led{};
  PausedTerm pause{};
  Failsafe failsafe{};
  bool in_first_ttl = false;      // the candidate has just started, and may wait for a better one
  bool awaits_successor = false;  // the demoted leader waits for its successor to catch up
  TermId seen = 0;                // the latest term whose promotion the candidate has seen
  TermId synced = 0;              // the latest term whose leader the candidate has followed
  TermId failed = 0;              // the latest term whose leader the candidate has failed to follow
  std::string runs_on{};          // the encoded MachineIdentity of the candidate's host
  std::string wait_text{};        // why the first candidate does not lead yet, or is still alone
  std::int64_t copies = 0;
  // With --copies: the candidate ids of the leaders that the service may be replicating from,
  // oldest first. A leader names itself.
  std::vector<std::string> upstreams{};
  Alone alone{};
  bool is_stand_in = false;
  std::string fingerprint{};    // see own_fingerprint(); unlike `runs_on`, every candidate has it
  std::int64_t last_drain = 0;  // the revision at which a rollout last drained this process

  // Snapshot::of() sets these four fields. They are not part of the stored value.
  std::string key{};
  std::int64_t revision = 0;
  bool is_drained = false;
  LeaseId lease = 0;

  Rank current_rank() const { return reading.is_outdated ? std::nullopt : rank; }
  bool has_fallen_position() const { return !reading.is_outdated && position < highest_position; }
  bool follow_runs() const {
    return follower.hook == FollowHook::running || follower.hook == FollowHook::retrying;
  }
  bool follow_fails() const { return follower.hook >= FollowHook::retrying; }
  Peer peer() const { return {candidate, failsafe.address, failsafe.run}; }
  void set_reason(Reason why, std::string_view other = {});
  bool waits_for_better() const { return is_wait_for_absent(reason); }
  bool is_held_by_max_lag() const { return is_about_data(reason); }

  void describe(session::FieldCodec& codec);
  std::string encode() const;
  static std::optional<Entry> decode(std::string_view value);
};

struct CandidateName {
  std::string value{};
  std::string host{};  // if empty, any host matches

  bool matches(const Entry& entry) const;
};

// The leader's response to a request for a hand-over.
enum class RequestOutcome : std::uint8_t {
  pending,
  // The successor cannot take over, or the leader's service has refused. Nothing was demoted.
  refused,
  // The leader's demotion failed, or its service refused a hand-over that another candidate asked
  // for. The refusal of an operator's request is stored as `refused` instead.
  cancelled,
  behind,  // the successor has not reached the leader's final position in time
  other,   // an outcome that a later release has stored
};

// A message between candidates, stored in a key. There are four kinds: a request that the leader
// hand over, a notice to the successor that it was chosen, the leader's announcement that it has
// been promoted, and a request that the leader go on alone.
struct Signal {
  // The leader's queue key. When the message tells the successor that it was chosen, this is the
  // successor's queue key instead.
  std::string key{};
  std::string to{};  // in a request, the successor's queue key
  bool by_operator = false;
  // The number of takeovers in a row that changing priorities have caused. A limit stops flapping.
  std::int64_t round = 0;
  std::string outcome_word{};
  std::int64_t since_ms = 0;
  // The successor's status key. If the successor is not in the queue, this invites it to join.
  std::string entry{};
  bool force = false;          // the successor is allowed to lead even if it exceeds max_lag
  bool has_caught_up = false;  // the successor has reached the leader's final position
  std::string refusal{};       // why the leader's service has refused the hand-over
  // The Drain::revision of a rollout's request to take the leader's host out of service, if that
  // request is the reason for this hand-over. Otherwise 0.
  std::int64_t for_drain = 0;
  // The Drain::revision of a rollout's request to take the successor's host out of service, if an
  // operator chose that successor anyway. Otherwise 0.
  std::int64_t despite_drain = 0;

  RequestOutcome outcome() const;
  void set_outcome(RequestOutcome outcome);
  // Turns a hand-over request into the message that tells the successor that it was chosen.
  Signal given() const;
  void describe(session::FieldCodec& codec);
  std::string encode() const;
  static std::optional<Signal> decode(std::string_view value);
};

// A rollout writes this key (rollout/stored/drains.h) to take a candidate's host out of service.
struct Drain {
  std::string host{};         // as named in `rollout run --drain-host`
  std::int64_t revision = 0;  // the key's create revision
};

struct Place {
  KeyValue kv{};
  std::optional<Entry> entry{};  // nullopt for another client, such as etcdctl

  Leader leader() const {
    return {kv.key, kv.value, {kv.create_revision}, kv.lease, kv.mod_revision};
  }
  TermId term() const { return term_id(kv.key, {kv.create_revision}); }
  std::string label() const {
    return kv.value.empty() ? kv.key : kv.value.substr(0, kLabelBytesMax);
  }
};

// An election's keys at one revision. Only priorities and replication positions may be from later
// revisions.
struct Snapshot {
  std::int64_t revision = 0;
  std::int64_t readings_revision = 0;  // the revision of the newest rank or position
  std::vector<Place> queue{};          // the first candidate leads
  std::vector<Entry> ineligible{};     // candidates that are not in the queue
  std::optional<Signal> ready{};       // set if the first in the queue has been promoted
  std::optional<Signal> given{};       // set if the first in the queue was chosen as successor
  std::optional<Signal> request{};     // set if the first in the queue was asked to hand over
  std::int64_t request_revision = 0;   // the request key's mod revision, or 0 if it is absent
  // A pending hand-over request that also invites the successor to join the queue, if it is not
  // there yet. Unlike `request`, this stays set after the leader has gone.
  std::optional<Signal> invitation{};
  History history{};                       // past terms as stored; observe() adds the latest events
  std::int64_t history_revision = 0;       // 0 if the key does not exist
  std::map<std::string, Entry> records{};  // each candidate's last status, even if it has stopped
  std::map<std::string, Drain> drains{};   // the candidates whose hosts a rollout needs, by id
  std::optional<Roster> roster{};
  std::int64_t roster_revision = 0;  // 0 if the key does not exist
  std::optional<Signal> alone{};     // the stored request to go on alone, even if it has lapsed
  std::int64_t alone_revision = 0;   // 0 if the key does not exist

  // `queue_kvs` must hold the keys below "<name>/", sorted by create revision. `own_kvs` must hold
  // the keys below "+elect/<name>/".
  static Snapshot of(const Keys& keys, std::int64_t revision,
                     const std::vector<KeyValue>& queue_kvs, const std::vector<KeyValue>& own_kvs);

  // Applies a changed status key of a candidate, if only its priority or replication positions have
  // changed. Otherwise returns false, and the caller must read the election again.
  bool take_reading(const KeyValue& kv);

  using Version = std::pair<std::int64_t, std::int64_t>;
  Version version() const { return {revision, readings_revision}; }
  bool is_head(std::string_view key) const { return !queue.empty() && queue.front().kv.key == key; }
  // The status of every running candidate, those in the queue first.
  std::vector<const Entry*> running() const;
  // The functions below that return a pointer return null if there is no match.
  const Place* head() const { return queue.empty() ? nullptr : &queue.front(); }
  const Place* find(std::string_view key) const;
  const Place* place_of(std::string_view entry_key) const;
  const Entry* entry_at(std::string_view entry_key) const;
  const Drain* drain_of(const Entry& entry) const;
  const Signal* pending_request() const;
  // The first candidate in the queue, if it has been promoted or is a client such as etcdctl.
  const Place* acting_leader() const;
  // The status of the candidate's running process. A process in the queue is preferred.
  const Entry* entry_of(std::string_view candidate) const;
  // The status of the process that owns `queue_key`, or that adopted it while failover was paused.
  const Entry* holder_of(std::string_view queue_key) const;
  // The operator's hand-over request that invites the candidate with `entry_key` to lead, if any.
  const Signal* invitation_for(std::string_view entry_key) const;
  // Parses a candidate's name from the command line. That is normally the value it campaigns with.
  // To tell apart candidates that share a value, `name` can also be VALUE@HOST, or a host that has
  // exactly one candidate.
  CandidateName resolve(const std::string& name) const;
  // Adds to `known` what this snapshot shows but nobody may have recorded yet: that a term has
  // ended, that a leader has been promoted, and the leader's replication position.
  History observe(History known, std::int64_t now_ms) const;
};

}  // namespace conclave::election
