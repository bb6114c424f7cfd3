#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "conclave/election/failover/failsafe/roster.h"
#include "conclave/election/failover/rules/reason.h"
#include "conclave/election/failover/stored/memory.h"
#include "conclave/election/failover/stored/notes.h"
#include "conclave/session/fields.h"
#include "conclave/session/queue.h"
#include "conclave/store/types.h"

namespace conclave::election {

// The keys of an election beside its queue (session/turn/turn_key.h). Their values have one
// "name=value" a line; in <name> the characters / + % stand as %2f %2b %25.
//
//   +elect/<name>/c/<lease>-<id>   a native candidate, on its lease: an Entry
//   +elect/<name>/s/ready          the leader's promotion has succeeded, on its lease: a Signal
//   +elect/<name>/s/request        somebody asks the leader to hand over: a Signal
//   +elect/<name>/s/given          the turn was passed or handed over: a Signal
//   +elect/<name>/s/memory         the last terms and a pause, without a lease: a Memory
//   +elect/<name>/s/drain/<candidate>   a rollout has drained its machine, without a lease: a Drain
//   +elect/<name>/s/roster         whom the leader asks in failsafe mode, without a lease: a Roster
//   +elect/<name>/m/<candidate>    a candidate's *record*: its last Entry, without a lease
//
// A request and a given turn have no lease, because a put on another's lease needs the rights to
// all its keys. Each names the key of one term, so it means nothing afterwards; the next leader
// deletes it.
//
// <id> is the upper half of the nonce in each queue key of that candidate. So the entry exists
// before the first of these keys and after the last, and none of them is taken for a foreign one.
//
// A *foreign* candidate, such as etcdctl, has a key in the queue but no entry. It knows nothing of
// priorities and hand-overs, so it is never displaced.
inline constexpr std::string_view kElectionsRoot = "+elect/";

struct Entry;

struct Keys {
  explicit Keys(std::string_view name);

  std::string entry(LeaseId lease, std::uint32_t id) const;
  // The entry that a queue key belongs to; empty if the key is not of the form of our candidates.
  std::string entry_of(std::string_view queue_key) const;
  // It is the same for all processes of a candidate, also if the cluster does not remember them.
  std::string drain(const Entry& entry) const;
  // The keys that outlast all candidates, apart from the records.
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

// The election that a key belongs to, if it is an entry, a memory or the queue key of a candidate
// of ours.
std::optional<std::string> election_of(std::string_view key);

// A priority. nullopt, which is below every number: not known, or the last promotion has failed.
using Rank = std::optional<std::int64_t>;

struct Entry {
  HolderInfo process{};  // its label is the beginning of the candidate's value
  Rank rank = 0;
  bool changing = false;  // the rank is not fixed
  bool preempts = false;
  Reason reason = Reason::none;  // why it stays out of the queue
  std::string reason_text{};     // the same in words
  bool knows_pauses = true;      // false for release 0.2.0
  ServiceNotes notes{};          // `refusal` and `cannot_demote` are not stored
  bool yields_to_drain = false;  // see rules/drain.h

  // The rest is set only by a candidate that the cluster remembers.
  std::string candidate{};   // see candidate_id()
  bool must_follow = false;  // it has a follow hook, and so can be out of sync
  bool may_pause = false;
  bool never_leads = false;
  std::optional<std::int64_t> max_lag{};
  Rank position{};         // the last one that it has read, whatever its rank is
  bool is_unread = false;  // the latest reading has failed, or there has been none
  // A hook may have changed the data since the latest reading began. The rank and the position are
  // then only for display: a follow hook that rewinds the service lowers them.
  bool is_outdated = false;
  bool is_new = false;            // it is in its first TTL, and may wait for a better candidate
  bool is_paused = false;         // a pause keeps its key, and nothing will demote its service
  bool awaits_successor = false;  // it has been demoted, and its successor has yet to catch up
  bool is_restored = false;       // it is the paused leader; see rules/data_loss.h
  bool follow_runs = false;
  bool follow_fails = false;
  TermId seen = 0;        // the latest promoted term that it knows
  TermId synced = 0;      // the latest term that it has followed
  TermId failed = 0;      // the latest term that it could not begin to follow
  TermId read_after = 0;  // `position` was read after this term had ended
  TermId led_term = 0;    // its own latest term
  Rank led_position{};    // its position as the leader of that term
  // A promotion in that term has lowered the position, so earlier readings do not count.
  bool has_renumbered = false;
  TermId final_term = 0;      // `led_position` was read right after the demotion in this term
  std::string led_history{};  // the history that has begun then, if the service names it
  Provenance provenance{};    // of `position`
  std::string holds{};  // its key in the queue, if a pause has kept that from an earlier session

  // The highest position since it has last followed or was promoted. It is set only if `position`
  // is lower or outdated.
  Rank highest_position{};
  std::string runs_on{};    // see CandidateConfig::runs_on
  std::string wait_text{};  // why it has the turn and does not lead yet; only for display

  // These three are set under --copies; see rules/holders.h.
  std::int64_t copies = 0;
  // The ids of the leaders that its service may replicate, the latest last. A leader names itself.
  std::vector<std::string> upstreams{};
  bool is_detached = false;  // its service acknowledges nothing to any leader

  // Of the failsafe mode; see failsafe/README.md.
  std::string failsafe_address{};  // empty: it lacks the mode
  std::int64_t failsafe_run = 0;
  std::int64_t released_roster = 0;  // it promises that roster's leader no more, and owes nothing
  bool carries_term = false;         // its key has expired, and it is still in office on promises

  bool promises_across_terms = false;  // false for release 0.4

  // The follower has kept up with a busy leader at each reading, and so publishes only some of
  // them.
  bool keeps_up = false;
  bool knows_pacing = false;  // it understands `keeps_up`; false for release 0.4

  // Of the key from which it was read.
  std::string key{};
  std::int64_t revision = 0;
  bool is_drained = false;  // not stored: the snapshot has a Drain for this candidate
  LeaseId lease = 0;

  Rank current_rank() const { return is_outdated ? std::nullopt : rank; }
  bool has_lost_data() const { return !is_outdated && position < highest_position; }
  Peer peer() const { return {candidate, failsafe_address, failsafe_run}; }
  void set_reason(Reason why, std::string_view other = {});
  bool waits_for_better() const { return is_wait_for_absent(reason); }
  bool is_held_by_max_lag() const { return is_about_data(reason); }
  // Whether only the rules that an operator can override keep it out of the queue.
  bool is_fit() const {
    return reason == Reason::none || waits_for_better() || is_held_by_max_lag();
  }

  void describe(session::FieldCodec& codec);
  std::string encode() const;
  static std::optional<Entry> decode(std::string_view value);
};

// The candidates that an operator means by a name.
struct CandidateName {
  std::string value{};
  std::string host{};  // empty: any

  bool matches(const Entry& entry) const;
};

// What a request, a given turn and a ready leader say.
struct Signal {
  std::string key{};  // in the queue: of the leader, or of the one that was given the turn
  std::string to{};   // of a request: the successor's key
  bool by_operator = false;
  std::int64_t round = 0;  // preemptions in a row in which a changing rank took part
  std::string outcome{};   // of a request; empty: it is pending
  std::int64_t since_ms = 0;
  // The key of the successor's entry. It invites a successor that keeps out of the queue.
  std::string entry{};
  bool force = false;          // no maximum lag applies to that successor
  bool has_caught_up = false;  // that successor has reached the leader's final position
  std::string refusal{};       // why the leader's service has not prepared for the hand-over
  // These are values of Drain::revision, or 0.
  std::int64_t for_drain = 0;      // a leader makes this request itself, because of its drain
  std::int64_t despite_drain = 0;  // an operator has named the successor in spite of its drain

  // Of a request: what its successor is told with the turn.
  Signal given() const;
  void describe(session::FieldCodec& codec);
  std::string encode() const;
  static std::optional<Signal> decode(std::string_view value);
};
// The successor could not be given the turn, or the leader's service has refused. The leader has
// not stopped.
inline constexpr std::string_view kRequestRefused = "refused";
// The leader's demotion has failed, or its service has refused a preemption.
inline constexpr std::string_view kRequestCancelled = "cancelled";
// The successor has not reached the leader's final position in time.
inline constexpr std::string_view kRequestBehind = "behind";

// The rollout that writes the key also decides its value; see rollout/draining/drains.h.
struct Drain {
  std::string host{};         // the machine, as `rollout run --drain-host` names it
  std::int64_t revision = 0;  // at which the key was created
};

struct Place {
  KeyValue kv{};
  std::optional<Entry> entry{};  // nullopt: a foreign candidate

  Leader leader() const {
    return {kv.key, kv.value, {kv.create_revision}, kv.lease, kv.mod_revision};
  }
  TermId term() const { return term_id(kv.key, {kv.create_revision}); }
  // Who it is, for a message.
  std::string label() const {
    return kv.value.empty() ? kv.key : kv.value.substr(0, kLabelBytesMax);
  }
};

// An election at one revision, except that ranks and positions may be newer.
struct Snapshot {
  std::int64_t revision = 0;
  std::int64_t readings_revision = 0;  // of the newest rank or position, and at least `revision`
  std::vector<Place> queue{};          // the head leads
  std::vector<Entry> ineligible{};     // candidates that are not in the queue
  // Each is set only if it is about the head's term.
  std::optional<Signal> ready{};
  std::optional<Signal> given{};
  std::optional<Signal> request{};
  std::int64_t request_revision = 0;  // of the request's key, whatever it says; 0: there is none
  // A pending request that names an entry. It is also set while nobody leads.
  std::optional<Signal> invitation{};
  Memory memory{};                         // as it is stored; see observe()
  std::int64_t memory_revision = 0;        // 0: there is none
  std::map<std::string, Entry> records{};  // by Entry::candidate
  std::map<std::string, Drain> drains{};   // by the last part of the key
  std::optional<Roster> roster{};
  std::int64_t roster_revision = 0;  // of its key, whatever it says; 0: there is none

  // `queue_kvs`: the keys below "<name>/" by create revision. `own_kvs`: those below Keys::root.
  static Snapshot of(const Keys& keys, std::int64_t revision,
                     const std::vector<KeyValue>& queue_kvs, const std::vector<KeyValue>& own_kvs);

  // Takes a later value of an entry's key, if only its numbers differ. Otherwise it returns false.
  bool take_reading(const KeyValue& kv);

  using Version = std::pair<std::int64_t, std::int64_t>;
  Version version() const { return {revision, readings_revision}; }
  bool is_head(std::string_view key) const { return !queue.empty() && queue.front().kv.key == key; }
  // The entries of all running candidates, those in the queue first.
  std::vector<const Entry*> running() const;
  // Null: none.
  const Place* head() const { return queue.empty() ? nullptr : &queue.front(); }
  const Place* find(std::string_view key) const;
  const Place* place_of(std::string_view entry_key) const;
  const Entry* entry_at(std::string_view entry_key) const;
  // Whether that entry's candidate is not in the queue, but could enter it if it were invited.
  bool may_enter(std::string_view entry_key) const;
  const Drain* drain_of(const Entry& entry) const;
  const Signal* pending_request() const;
  // The head, if others may act on it: its promotion has succeeded, or it is foreign.
  const Place* acting_leader() const;
  // The entry of a running process of that candidate; of several, one in the queue.
  const Entry* entry_of(std::string_view candidate) const;
  // The entry of a running process for which a pause keeps that key.
  const Entry* holder_of(std::string_view queue_key) const;
  // The request or the given turn with which an operator has invited that entry's candidate.
  const Signal* invitation_for(std::string_view entry_key) const;
  // A name is a VALUE. If no candidate has that value, it may be VALUE@HOST, or the name of a host
  // that has one candidate. That tells candidates apart which share a value.
  CandidateName resolve(const std::string& name) const;
  // Adds to `known` what this snapshot shows, and nobody may have recorded yet: that a term has
  // ended, that a leader acts, and the leader's position.
  Memory observe(Memory known, std::int64_t now_ms) const;
};

}  // namespace conclave::election
