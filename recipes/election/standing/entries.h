#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/session/queue.h"
#include "conclave/store/types.h"

namespace conclave::election {

// The keys of an election beside its queue (session/turn/turn_key.h). Their values have one
// "name=value" a line; in <name> the characters / + % stand as %2f %2b %25.
//
//   +elect/<name>/c/<lease>-<id>   a native candidate, on its lease: an Entry
//   +elect/<name>/s/ready          the leader's promotion has succeeded, on its lease: a Mark
//   +elect/<name>/s/request        somebody asks the leader to hand over: a Mark
//   +elect/<name>/s/given          the turn was passed or handed over: a Mark
//
// The last two have no lease, because a put on another's lease needs the rights to all its keys.
// Each names the key of one term, so it means nothing afterwards; the next leader deletes it.
//
// <id> is the upper half of the nonce in each queue key of that candidate. So the entry exists
// before the first of these keys and after the last, and none of them is taken for a foreign one.
//
// A *foreign* candidate, such as etcdctl, has a key in the queue but no entry. It knows nothing of
// priorities and hand-overs, so it is never displaced.
inline constexpr std::string_view kElectionsRoot = "+elect/";

struct Keys {
  explicit Keys(std::string_view name);

  std::string entry(LeaseId lease, std::uint32_t id) const;
  // The entry that a queue key belongs to; empty if the key is not of the form of our candidates.
  std::string entry_of(std::string_view queue_key) const;

  std::string queue;
  std::string root;
  std::string entries;
  std::string signals;
  std::string ready;
  std::string request;
  std::string given;
};

// The election that a key belongs to, if it is an entry or the queue key of a candidate of ours.
std::optional<std::string> election_of(std::string_view key);

// A priority. nullopt, which is below every number: not known, or the last promotion has failed.
using Rank = std::optional<std::int64_t>;

struct Entry {
  HolderInfo process{};  // its label is the beginning of the candidate's value
  Rank rank = 0;
  bool changing = false;  // the rank is not fixed
  bool preempts = false;
  std::string hindrance{};  // why it may not lead; empty: it may

  std::string encode() const;
  static std::optional<Entry> decode(std::string_view value);
};

// What a request, a given turn and a ready leader say.
struct Mark {
  std::string key{};  // in the queue: of the leader, or of the one that was given the turn
  std::string to{};   // of a request: the successor's key
  bool by_operator = false;
  std::int64_t round = 0;  // preemptions in a row in which a changing rank took part
  std::string outcome{};   // of a request; empty: it is pending
  std::int64_t since_ms = 0;

  std::string encode() const;
  static std::optional<Mark> decode(std::string_view value);
};
// The successor could not be given the turn; the leader has not stopped.
inline constexpr std::string_view kRequestRefused = "refused";
// The leader's demotion has failed.
inline constexpr std::string_view kRequestCancelled = "cancelled";

struct Place {
  KeyValue kv{};
  std::optional<Entry> entry{};  // nullopt: a foreign candidate
};

// An election at one revision.
struct Snapshot {
  std::int64_t revision = 0;
  std::vector<Place> queue{};       // the head leads
  std::vector<Entry> ineligible{};  // candidates that are not in the queue
  // Each is set only if it is about the head's term.
  std::optional<Mark> ready{};
  std::optional<Mark> given{};
  std::optional<Mark> request{};
  std::int64_t request_revision = 0;  // of the request's key, whatever it says; 0: there is none

  // `queue_kvs`: the keys below "<name>/" by create revision. `own_kvs`: those below Keys::root.
  static Snapshot of(const Keys& keys, std::int64_t revision,
                     const std::vector<KeyValue>& queue_kvs, const std::vector<KeyValue>& own_kvs);

  bool is_head(std::string_view key) const { return !queue.empty() && queue.front().kv.key == key; }
  // Null: none.
  const Place* find(std::string_view key) const;
  const Mark* pending_request() const;
  // The head, if others may act on it: its promotion has succeeded, or it is foreign.
  const Place* acting_leader() const;
};

}  // namespace conclave::election
