#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "conclave/election/failover/candidate/role.h"
#include "conclave/election/failover/failsafe/roster.h"
#include "conclave/election/failover/rules/reason.h"
#include "conclave/election/failover/stored/memory.h"
#include "conclave/session/fields.h"
#include "conclave/session/key_roots.h"
#include "conclave/session/queue.h"
#include "conclave/store/types.h"

namespace conclave::election {

// The keys that an election has in addition to its queue (session/turn/turn_key.h). Their values
// have one "name=value" per line. In <name>, the characters / + % are written as %2f %2b %25.
//
//   +elect/<name>/c/<lease>-<id>   Entry: a running candidate, on its lease
//   +elect/<name>/s/ready          Signal: the leader has been promoted, on its lease
//   +elect/<name>/s/request        Signal: the leader is asked to hand over
//   +elect/<name>/s/given          Signal: the first candidate has given way to a successor
//   +elect/<name>/s/memory         Memory: the last terms and the pause, without a lease
//   +elect/<name>/s/drain/<candidate>   Drain: a rollout has drained the machine, without a lease
//   +elect/<name>/s/roster         Roster: the leader's peers in failsafe mode, without a lease
//   +elect/<name>/m/<candidate>    a candidate's *record*: its last Entry, without a lease
//
// `request` and `given` have no lease, because a put on another client's lease needs the rights to
// all keys of that lease. Both name the leader's key, so they have no effect after the leader's
// term. The next leader deletes them.
//
// <id> is the upper half of the nonce in each queue key of the candidate. So one entry covers all
// queue keys of a session, and none of those keys is ever without an entry.
//
// A *foreign* candidate, such as etcdctl, has a key in the queue but no entry. It does not support
// priorities and hand-overs, so it is never displaced.

struct Entry;

struct Keys {
  explicit Keys(std::string_view name);

  std::string entry(LeaseId lease, std::uint32_t id) const;
  // The key of the entry that a queue key belongs to; empty if another client made the queue key.
  std::string entry_of(std::string_view queue_key) const;
  // The drain key is the same for all processes of a candidate, remembered or not.
  std::string drain(const Entry& entry) const;
  // The keys that remain after all candidates have exited, apart from the records.
  std::vector<std::string> lasting() const { return {memory, request, given, roster}; }

  std::string queue;
  std::string root;
  std::string entries;
  std::string signals;
  std::string ready;
  std::string request;
  std::string given;
  std::string memory;
  std::string records;
  std::string roster;
  std::string drains = signals + "drain/";
};

// The name of the election that an entry, a memory key or one of our queue keys belongs to.
std::optional<std::string> election_of(std::string_view key);

// A priority. nullopt ranks below every number: the priority is unknown, or a promotion has failed.
using Rank = std::optional<std::int64_t>;

// What a candidate publishes about itself. A candidate that the cluster does not remember sets only
// the fields before `candidate`. KEYS.md lists the stored names.
struct Entry {
  struct Settings {
    bool rank_changes = false;
    bool preempts = false;
    bool yields_to_drain = false;  // as leader, the candidate hands over if its machine is drained
    bool must_follow = false;      // the candidate has a follow hook, so it can be out of sync
    bool may_pause = false;
    bool never_leads = false;
  };
  // Features that candidates of earlier releases lack.
  struct Features {
    bool pauses = true;                  // supported since release 0.3
    bool pacing = false;                 // since 0.5: understands Follower::keeps_up
    bool promises_across_terms = false;  // since 0.5: failsafe promises survive a re-election
  };
  // How far `position` can be trusted.
  struct Reading {
    bool is_missing = false;   // the latest attempt to read has failed, or there has been none
    bool is_outdated = false;  // a hook may have changed the data since the reading began
    TermId after_term = 0;     // the position was read after this term had ended
  };
  // The follow hook is `retrying` after a failure. Only a later release might store `failed`.
  enum class FollowHook : std::uint8_t { idle, running, retrying, failed };
  struct Follower {
    FollowHook hook = FollowHook::idle;
    bool keeps_up = false;  // the follower is not falling behind, so it skips most position updates
    bool is_detached = false;  // with --copies: the service acknowledges no leader's writes
  };
  // The candidate's latest term as leader.
  struct LedTerm {
    TermId term = 0;
    Rank position{};
    bool is_renumbered = false;  // a promotion lowered the position, so earlier readings are void
    std::string history{};       // the Provenance::history that began with the renumbering
    TermId final_term = 0;       // `position` was read right after the demotion in this term
  };
  struct PausedTerm {
    std::string kept_key{};     // the leader's queue key, which may be from an earlier session
    bool is_confirmed = false;  // the pause has taken effect, so nothing will demote the service
    bool is_restored = false;   // an operator has restored older data on the paused leader
  };
  struct Failsafe {
    std::string address{};  // empty: the candidate does not use failsafe mode
    std::int64_t run = 0;
    std::int64_t released_roster = 0;  // the Roster::id() for which this peer's promises have ended
    bool leads_without_key = false;    // the leader's key has expired, but it keeps leading
  };

  HolderInfo process{};  // the label is the beginning of the candidate's value
  Rank rank = 0;
  Settings settings{};
  Features supports{};
  Reason reason = Reason::none;  // why the candidate is not campaigning
  std::string reason_text{};
  ServiceNotes notes{};  // `refusal` and `cannot_demote` are not stored

  std::string candidate{};  // see candidate_id()
  std::optional<std::int64_t> max_lag{};
  Rank position{};          // the last position that was read successfully
  Rank highest_position{};  // set if `position` may have fallen since the last follow or promotion
  Provenance provenance{};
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
  std::string runs_on{};          // see CandidateConfig::runs_on
  std::string wait_text{};  // why the first candidate in the queue does not lead yet; for display
  std::int64_t copies = 0;
  // With --copies: the ids of the leaders that the service may be replicating, the latest last.
  std::vector<std::string> upstreams{};

  // Snapshot::of() sets these four fields. They are not part of the stored value.
  std::string key{};
  std::int64_t revision = 0;
  bool is_drained = false;
  LeaseId lease = 0;

  Rank current_rank() const { return reading.is_outdated ? std::nullopt : rank; }
  bool has_lost_data() const { return !reading.is_outdated && position < highest_position; }
  bool follow_runs() const {
    return follower.hook == FollowHook::running || follower.hook == FollowHook::retrying;
  }
  bool follow_fails() const { return follower.hook >= FollowHook::retrying; }
  Peer peer() const { return {candidate, failsafe.address, failsafe.run}; }
  void set_reason(Reason why, std::string_view other = {});
  bool waits_for_better() const { return is_wait_for_absent(reason); }
  bool is_held_by_max_lag() const { return is_about_data(reason); }
  // Whether the candidate may campaign, at least if an operator forces it to.
  bool is_fit() const {
    return reason == Reason::none || waits_for_better() || is_held_by_max_lag();
  }

  void describe(session::FieldCodec& codec);
  std::string encode() const;
  static std::optional<Entry> decode(std::string_view value);
};

// Selects the candidates that an operator has named on the command line.
struct CandidateName {
  std::string value{};
  std::string host{};  // empty: any host

  bool matches(const Entry& entry) const;
};

// The leader's answer to a request for a hand-over.
enum class RequestOutcome : std::uint8_t {
  pending,
  refused,    // the successor cannot take over or the leader's service refused; nothing was demoted
  cancelled,  // the leader's demotion has failed, or its service has refused a preemption
  behind,     // the successor has not reached the leader's final position in time
  other,      // a word that this release does not know
};

// The value of the keys `ready`, `request` and `given`.
struct Signal {
  std::string key{};  // the leader's queue key; in `given`, the successor's
  std::string to{};   // in a request, the successor's queue key
  bool by_operator = false;
  std::int64_t round = 0;  // counts consecutive preemptions that involved a changing priority
  std::string outcome_word{};
  std::int64_t since_ms = 0;
  std::string entry{};  // the key of the successor's entry, which invites it to join the queue
  bool force = false;   // the successor may lead even if it exceeds its maximum lag
  bool has_caught_up = false;  // the successor has reached the leader's final position
  std::string refusal{};       // why the leader's service has refused the hand-over
  std::int64_t for_drain = 0;  // the Drain::revision that has made the leader request this itself
  std::int64_t despite_drain = 0;  // the successor's Drain::revision, which an operator overrules

  RequestOutcome outcome() const;
  void set_outcome(RequestOutcome outcome);
  // Turns a request into the value of the key `given`, which the successor reads.
  Signal given() const;
  void describe(session::FieldCodec& codec);
  std::string encode() const;
  static std::optional<Signal> decode(std::string_view value);
};

// Says that a rollout has drained a candidate's machine. rollout/drains.h writes the key.
struct Drain {
  std::string host{};         // the machine, as `rollout run --drain-host` names it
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

// An election at one revision, except that ranks and positions may be newer.
struct Snapshot {
  std::int64_t revision = 0;
  std::int64_t readings_revision = 0;  // the revision of the newest rank or position
  std::vector<Place> queue{};          // the first candidate leads
  std::vector<Entry> ineligible{};     // candidates that are not in the queue
  // These three signals are set only if they are about the first candidate in the queue.
  std::optional<Signal> ready{};
  std::optional<Signal> given{};
  std::optional<Signal> request{};
  std::int64_t request_revision = 0;  // the mod revision of the key `request`; 0: no such key
  // A pending request that invites a successor into the queue. It is set even while nobody leads.
  std::optional<Signal> invitation{};
  Memory memory{};                         // as stored; observe() brings it up to date
  std::int64_t memory_revision = 0;        // 0: the key does not exist
  std::map<std::string, Entry> records{};  // keyed by Entry::candidate
  std::map<std::string, Drain> drains{};   // keyed by candidate id
  std::optional<Roster> roster{};
  std::int64_t roster_revision = 0;  // 0: the key does not exist

  // `queue_kvs` are the keys below "<name>/" by create revision, `own_kvs` those below Keys::root.
  static Snapshot of(const Keys& keys, std::int64_t revision,
                     const std::vector<KeyValue>& queue_kvs, const std::vector<KeyValue>& own_kvs);

  // Applies a newer value of an entry. Returns false if more than its rank or positions differ.
  bool take_reading(const KeyValue& kv);

  using Version = std::pair<std::int64_t, std::int64_t>;
  Version version() const { return {revision, readings_revision}; }
  bool is_head(std::string_view key) const { return !queue.empty() && queue.front().kv.key == key; }
  // The entries of all running candidates, those in the queue first.
  std::vector<const Entry*> running() const;
  // The functions below that return a pointer return null if there is no match.
  const Place* head() const { return queue.empty() ? nullptr : &queue.front(); }
  const Place* find(std::string_view key) const;
  const Place* place_of(std::string_view entry_key) const;
  const Entry* entry_at(std::string_view entry_key) const;
  // Whether the candidate is outside the queue, but could join it if an operator invited it.
  bool may_enter(std::string_view entry_key) const;
  const Drain* drain_of(const Entry& entry) const;
  const Signal* pending_request() const;
  // The first candidate in the queue, once it has been promoted. Foreign ones need no promotion.
  const Place* acting_leader() const;
  // The entry of the candidate's running process. A process in the queue is preferred.
  const Entry* entry_of(std::string_view candidate) const;
  // The entry of the running process that owns a queue key, even a key that a pause has kept.
  const Entry* holder_of(std::string_view queue_key) const;
  // The signal with which an operator has chosen this entry's candidate as the successor.
  const Signal* invitation_for(std::string_view entry_key) const;
  // `name` is a candidate's VALUE. If no candidate has that value, `name` may be VALUE@HOST, or a
  // host that has exactly one candidate. This tells apart candidates that share a value.
  CandidateName resolve(const std::string& name) const;
  // Adds to `known` what this snapshot shows but nobody may have recorded yet: that a term has
  // ended, that a leader has been promoted, and the leader's position.
  Memory observe(Memory known, std::int64_t now_ms) const;
};

}  // namespace conclave::election
