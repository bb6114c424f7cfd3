#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/rollout/rollout.h"
#include "conclave/store/types.h"

namespace conclave::rollout {

// The keys of a rollout, below "+rollout/<name>/", and their values (session/fields.h).
//
//   s/plan              the plan, the pause, the abort; every action of an operator rewrites it
//   s/tally             how many have begun; every admission rewrites it
//   s/failures          their number, and the stop
//   s/ended             when the latest host has ended, for the soak
//   s/news              the latest event that the other keys do not tell
//   s/h/<id>            a permit
//   e/<id>+<token>      the receipt for a pinned permit, which only its holder deletes
//   r/<id>              a host's result
//   x/<id>              a hold
//   n/<id>              a note that the host waits for a window
//   z/<zone>/<t>, g/<t> the queues of the zones and the gate, as in a semaphore (with leases)
//
// Each version that is started is a *round*. Values of another round count as absent, but permits.
inline constexpr std::string_view kAllRollouts = "+rollout/";

struct Keys {
  explicit Keys(std::string_view rollout);

  std::string name, root, shared, plan, tally, failures, ended, news, holders;
  std::string receipts, records, holds, notes, zones, gate;

  // The key of `id` below one of the prefixes above, and the way back.
  static std::string of(const std::string& prefix, std::string_view id);
  static std::string id_in(const std::string& prefix, std::string_view key);
  std::string receipt(std::string_view id, const std::string& token) const;
};

struct StoredPlan {
  RolloutPlan terms{};
  std::int64_t round = 0;  // the time of the start, but above every round before it
  bool paused = false;
  std::string pause_reason{};
  bool aborted = false;
  std::string abort_reason{};

  std::string encode() const;
  static std::optional<StoredPlan> decode(std::string_view value);
};

// A success changes nothing here, so that hosts which end do not disturb an admission.
struct Tally {
  std::int64_t begun = 0;
  std::int64_t first = 0;   // hosts of the first wave that are at work or done
  bool past_first = false;  // the second wave has opened
  std::vector<std::string> canaries_passed{};

  std::string encode(std::int64_t round) const;
  friend bool operator==(const Tally&, const Tally&) = default;
};

struct Failures {
  std::int64_t count = 0;
  std::string stop{};  // why the rollout has stopped; empty: it has not

  std::string encode(std::int64_t round) const;
  static Failures decode(std::string_view value, std::int64_t round);
  friend bool operator==(const Failures&, const Failures&) = default;
};

struct Holder {
  std::string id{};
  std::string zone{};
  std::string version{};
  std::string machine{};
  std::string token{};  // drawn for each admission
  std::int64_t round = 0;
  std::int64_t attempt = 0;
  std::int64_t since_ms = 0;
  std::int64_t deadline_ms = 0;
  bool fresh = false;  // this admission has raised Tally::begun
  bool first_wave = false;
  bool overdue = false;   // and counted as a failure
  std::string failure{};  // it has broken off, and is counted
  std::int64_t mod_revision = 0;

  bool is_counted() const { return overdue || !failure.empty(); }
  bool is_late(std::int64_t now_ms) const { return deadline_ms != 0 && deadline_ms <= now_ms; }
  std::string encode() const;
  // A value that cannot be read still takes a permit.
  static Holder decode(std::string id, std::string_view value, std::int64_t mod_revision);
};

struct Record {
  RolloutHost::State state = RolloutHost::State::due;  // or failed, skipped, done
  bool begun = false;                                  // counts in Tally::begun
  std::int64_t attempts = 0;
  std::string zone{};
  std::string machine{};
  std::string reason{};
  std::int64_t ended_ms = 0;
  std::int64_t took_ms = 0;

  std::string encode(std::int64_t round) const;
  // A value that cannot be read is a failure.
  static Record decode(std::string_view value, std::int64_t round);
};

// A waiting host, in a queue or in a note.
struct Waiter {
  std::string id{};
  std::string zone{};
  std::int64_t since_ms = 0;
  std::int64_t until_ms = 0;  // of a note: when the window opens

  std::string encode() const;
  static Waiter decode(std::string_view value);
};

std::string encode_news(const RolloutEvent& event);
RolloutEvent decode_news(std::string_view value);

// What RolloutPermit::saved has: enough to put the permit back into a store that has lost it.
struct SavedPermit {
  Holder holder{};
  StoredPlan plan{};

  RolloutPermit permit(bool resumed) const;
  static Result<SavedPermit> decode(std::string_view saved);
};

// A rollout at one revision, as far as it concerns one host.
struct Snapshot {
  std::int64_t revision = 0;
  std::optional<StoredPlan> plan{};
  Tally tally{};
  Failures failures{};
  std::int64_t ended_ms = 0;
  std::vector<Holder> holders{};
  std::string id{};  // of the host; may be empty
  Record record{};
  std::optional<std::string> hold{};  // its reason
  std::int64_t noted_until_ms = 0;
  bool receipt = false;
  // The mod_revisions; 0: the key is absent.
  std::int64_t plan_revision = 0, tally_revision = 0, failures_revision = 0, record_revision = 0;
  // As they are stored. A restored store may give a revision a second time, to another value.
  std::string plan_value{}, tally_value{}, failures_value{};

  const Holder* own() const;
  std::int64_t round() const { return plan ? plan->round : 0; }
  // What an order may be made to depend on: the last change of the plan or the failures.
  std::int64_t order_revision() const { return std::max(plan_revision, failures_revision); }

  // The reads for a snapshot; the answers to further ones may follow theirs. With a `token` it has
  // the receipt, and no holder but the host itself.
  static Txn request(const Keys& keys, const std::string& id, const std::string& token = "");
  // Errors: corrupt.
  static Result<Snapshot> read(const Keys& keys, const std::string& id, const TxnResult& answer);
};

Error no_such_rollout(const Keys& keys);

}  // namespace conclave::rollout
