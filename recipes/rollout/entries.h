#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/machine/store_timer.h"
#include "conclave/rollout/rollout.h"
#include "conclave/session/fields.h"
#include "conclave/session/key_roots.h"
#include "conclave/store/types.h"

namespace conclave::rollout {

// The keys of a rollout, below "+rollout/<name>/". KEYS.md describes their values. Only operators
// write `plan`, `holds`, `list` and `deleted`. A new key that hosts write must be in host_ranges().
//
// Each start of a version begins a new *round*. Values from other rounds count as absent, except
// for permits. A permit is *pinned* if its request named a machine (RolloutRequest::machine).
struct Keys {
  explicit Keys(std::string_view rollout);

  std::string name;
  std::string root;
  std::string shared = root + "s/";
  // Holds the plan, and whether it is paused or aborted. Each operator's order rewrites this key.
  std::string plan = shared + "plan";
  std::string tally = shared + "tally";        // Counts started hosts. Each admission rewrites it.
  std::string failures = shared + "failures";  // Counts failures, which may stop the rollout.
  std::string ended = shared + "ended";  // When the latest host finished. The soak starts then.
  std::string news = shared + "news";    // The latest event that no other key reveals.
  std::string restored = shared + "restored";  // A host writes this to pause after a restore.
  std::string holders = shared + "h/";         // One permit for each host id.
  std::string timers = shared + "t/";          // The timers of machine/store_timer.h.
  std::string deadline_timers = timers + "h/";
  std::string soak_timer = timers + "soak";
  std::string recheck_timer = timers + "recheck";  // Runs for the soak plus the deadline.
  // Each pinned permit has a receipt here, which only its holder deletes. So if a permit is gone
  // but its receipt remains, the permit was revoked.
  std::string receipts = root + "e/";
  std::string records = root + "r/";   // The result of each host.
  std::string rechecks = root + "k/";  // The hosts that are done but have a pending recheck.
  std::string serials = root + "m/";  // The serial of each host's last pinned permit, of any round.
  std::string notes = root + "n/";    // Hosts that have asked but are in no queue, for the status.
  // The next three prefixes hold one HostReport for each host. See host_reports.h.
  std::string reports = root + "p/";
  std::string postponements = root + "q/";
  std::string successes = root + "l/";
  std::string warnings = root + "w/";  // The warning that came with each host's last success.
  std::string zones = root + "z/";  // One queue for each zone, with leased keys as in a semaphore.
  std::string gate = root + "g/";   // The main queue, which a host joins after its zone's queue.
  std::string holds = root + "x/";  // The hosts that an operator has excluded with `hold`.
  std::string list = root + "y/";   // The plan's list of hosts, split into numbered parts.
  // Holds the round of the last deleted plan. This key tells a deletion from a wiped store.
  std::string deleted = root + "deleted";

  // Convert a host's id to its key below one of the prefixes above, and back.
  static std::string of(const std::string& prefix, std::string_view id);
  static std::string id_in(const std::string& prefix, std::string_view key);
  std::string receipt(std::string_view id, const std::string& token) const;
  // Returns the prefix of the zone's queue, or "" for a host without a zone.
  std::string zone_queue(std::string_view zone) const;
  // Returns the half-open ranges of keys that a host needs the right to write.
  std::vector<std::pair<std::string, std::string>> host_ranges() const;
};

struct StoredPlan {
  RolloutPlan terms{};     // `terms.hosts` is empty, because the list has keys of its own.
  std::int64_t round = 0;  // The start time, raised if needed to exceed all earlier rounds.
  bool paused = false;
  std::string pause_reason{};
  bool aborted = false;
  std::string abort_reason{};
  bool has_list = false;
  bool inherited = false;
  std::string local_zone{};
  // The id of the cluster in which the plan was started or last resumed, or 0 if that store has no
  // id. Release 0.2.0 drops this field whenever it writes the plan.
  std::optional<std::uint64_t> cluster{};
  std::int64_t resumed_ms = 0;  // The time of the last resume, raised if needed to keep increasing.

  // Increases with each start and resume, and a restore can only lower it. So a value above the one
  // that a host remembers proves that an operator has started or resumed the plan since.
  std::int64_t approval() const { return std::max(round, resumed_ms); }

  void describe(session::FieldCodec& codec);
  std::string encode() const;
  static std::optional<StoredPlan> decode(std::string_view value);
};

// A plan's list of hosts is spread over a fixed number of keys (parts) by a hash of the id. So one
// transaction can replace the list together with the plan, and a host reads only its own part. A
// part has one line "ID<tab>ZONE" for each of its hosts.

// Returns the key of the part in which `id` would be listed. `prefix` is Keys::list.
std::string list_part_of(const std::string& prefix, std::string_view id);
// Returns the keys and values of all parts, including empty parts, or nothing if `hosts` is empty.
std::map<std::string, std::string> list_parts(const std::string& prefix,
                                              const std::vector<RolloutPlan::Host>& hosts);

// Returns the zone of host `id`, which may be "", or nullopt if the host is not listed. `parts` is
// the concatenation of the values of some parts.
std::optional<std::string> listed_zone(std::string_view parts, std::string_view id);
std::vector<RolloutPlan::Host> listed_hosts(std::string_view parts);

// The progress of a round. Only a canary's success changes it, so that other hosts can finish
// without making a concurrent admission fail its compare.
struct Tally {
  std::int64_t begun = 0;
  std::int64_t first = 0;   // How many hosts of the first wave are upgrading or done.
  bool past_first = false;  // True once the second wave has opened.
  std::vector<std::string> canaries_passed{};

  void describe(session::FieldCodec& codec);
  std::string encode(std::int64_t round) const;
  static Tally decode(std::string_view value, std::int64_t round);
  friend bool operator==(const Tally&, const Tally&) = default;
};

struct Failures {
  std::int64_t count = 0;
  std::string stop{};  // Why failures have stopped the rollout. Empty if they have not.

  void describe(session::FieldCodec& codec);
  std::string encode(std::int64_t round) const;
  static Failures decode(std::string_view value, std::int64_t round);
  friend bool operator==(const Failures&, const Failures&) = default;
};
// A host's permit, as the store has it.

struct Holder {
  std::string id{};
  std::string zone{};
  std::string version{};
  std::string machine{};
  std::string token{};  // A random value that identifies this admission.
  std::int64_t round = 0;
  std::int64_t attempt = 0;
  std::int64_t since_ms = 0;
  std::int64_t deadline_ms = 0;
  bool fresh = false;  // True if this admission incremented Tally::begun.
  bool first_wave = false;
  bool overdue = false;   // The deadline has passed, and was counted as a failure.
  std::string failure{};  // Why the upgrade failed midway, if it did. The failure is counted.
  std::int64_t mod_revision = 0;
  std::int64_t approval = 0;  // StoredPlan::approval() at the time of the admission.
  std::int64_t serial = 0;    // Increases with each pinned permit of this id, across rounds.
  std::string drain_host{};
  std::string address{};
  std::string timer{};         // The key of the deadline's timer. If empty, `deadline_ms` applies.
  std::int64_t timer_ms = 0;   // The duration of the deadline's timer.
  bool timer_running = false;  // Snapshot::read() computes this field, which is not stored.
  bool is_recheck = false;     // Marks an entry of Snapshot::owed_rechecks. It is not stored.
  std::vector<std::string> drain_aliases{};
  std::vector<std::string> groups{};  // The cluster and elections that the host is in.

  bool is_counted() const { return overdue || !failure.empty(); }
  // `now_ms` is used only for a permit without a timer, as release 0.2.0 writes them.
  bool is_late(std::int64_t now_ms) const;
  void describe(session::FieldCodec& codec);
  std::string encode() const;
  // An unreadable value still yields a Holder, so that it counts against the limit.
  static Holder decode(std::string id, std::string_view value, std::int64_t mod_revision);
};

// A host's result in one round. Its state is due, failed, skipped or done.
struct Record {
  RolloutHost::State state = RolloutHost::State::due;
  bool begun = false;  // The host is counted in Tally::begun.
  std::int64_t attempts = 0;
  std::string zone{};
  std::string machine{};
  std::string reason{};
  std::int64_t ended_ms = 0;
  std::int64_t took_ms = 0;
  std::string address{};
  // The machines that finished under this id before `machine` asked. Without this list, two
  // machines with one id would each look like a new installation, and upgrade in turns for ever.
  std::vector<std::string> former_machines{};

  void describe(session::FieldCodec& codec);
  std::string encode(std::int64_t round) const;
  // An unreadable value is decoded as a failed host.
  static Record decode(std::string_view value, std::int64_t round);
};

// Whether two values of RolloutRequest::machine identify the same installation of a system.
bool is_same_machine(std::string_view one, std::string_view other);

// Describes a waiting host. This is the value of its key in a queue, or below Keys::notes.
struct Waiter {
  std::string id{};
  std::string zone{};
  std::int64_t since_ms = 0;
  std::int64_t until_ms = 0;  // When the host's window opens. Set only below Keys::notes.
  std::string drain_host{};
  std::vector<std::string> drain_aliases{};

  void describe(session::FieldCodec& codec);
};

struct Warning {
  std::int64_t round = 0;
  std::string text{};
  std::int64_t since_ms = 0;

  void describe(session::FieldCodec& codec);
};

std::string encode_news(RolloutEvent event);
RolloutEvent decode_news(std::string_view value);

// The content of RolloutPermit::saved. It suffices to rewrite a permit that the store has lost.
struct SavedPermit {
  Holder holder{};
  StoredPlan plan{};

  RolloutPermit permit(bool resumed) const;
  static Result<SavedPermit> decode(std::string_view saved);
};

// A refusal names at most this many of the hosts whose recheck is pending.
inline constexpr std::int64_t kRechecksNamed = 5;

// The state of a rollout at one revision: the shared keys, and the keys of the host `id`.
struct Snapshot {
  std::int64_t revision = 0;
  std::optional<StoredPlan> plan{};
  Tally tally{};
  Failures failures{};
  std::int64_t ended_ms = 0;
  std::vector<Holder> holders{};
  std::string id{};  // The host that the snapshot was read for. Empty if there is none.
  Record record{};
  std::optional<std::string> hold{};  // If an operator holds the host, the reason for that.
  std::int64_t noted_until_ms = 0;
  bool receipt = false;
  // The mod_revision of each of these keys, or 0 if the key is absent.
  std::int64_t plan_revision = 0, tally_revision = 0, failures_revision = 0, record_revision = 0;
  // Admissions also compare these raw values, because a restored store may reuse a revision.
  std::string plan_value{}, tally_value{}, failures_value{};
  std::int64_t latest_serial = 0;  // The Holder::serial of the host's latest pinned permit.
  std::int64_t deleted_round = 0;
  std::int64_t deleted_revision = 0;
  std::int64_t ended_revision = 0, restored_revision = 0;
  std::int64_t soak_timer_ms = 0;  // The duration of the soak's timer, or 0 if none was started.
  bool soak_timer_running = false;
  bool noted = false;  // The host has a key below Keys::notes.
  // The first few hosts whose recheck is pending, plus the host `id` if its recheck is pending.
  std::set<std::string> rechecks{};
  // The same hosts as in `rechecks`. They are Holders, so that late ones count like overdue
  // permits.
  std::vector<Holder> owed_rechecks{};
  bool has_recheck_timer = false;  // False if a host of an earlier release began the soak.
  bool recheck_timer_running = false;
  std::string list{};         // The parts of the list of hosts that were read, concatenated.
  std::uint64_t cluster = 0;  // The id of the cluster that answered, or 0 if unknown.
  std::string restored{};     // If a restore has paused the rollout, the reason to display.

  const Holder* own() const;
  std::int64_t round() const { return plan ? plan->round : 0; }
  // The last change of the plan or the failures. RolloutOrder::if_revision is compared with this.
  std::int64_t order_revision() const { return std::max(plan_revision, failures_revision); }

  // Returns the reads for a snapshot. The caller may append more reads. If a permit's `token` is
  // given, the snapshot includes that permit's receipt, and omits the permits of other hosts.
  static Txn request(const Keys& keys, const std::string& id, const std::string& token = "");
  // Builds a snapshot from the answer to request(). `timers` remembers the timers that this process
  // has seen so far, and `cluster` is the id of the cluster that answered. Errors: corrupt.
  static Result<Snapshot> read(const Keys& keys, const std::string& id, const TxnResult& answer,
                               machine::TimerWatch& timers, Instant now, std::uint64_t cluster = 0);
  static Result<Snapshot> read(const Keys& keys, const std::string& id, const TxnResult& answer,
                               std::uint64_t cluster = 0);
};

// Detects a restore from a backup, by comparing successive snapshots.
class RestoreDetector {
 public:
  // Whether `snapshot` shows an older state than the last one passed to lost_approval().
  bool has_gone_back(const Snapshot& snapshot) const;
  // After a restore that has not paused the rollout yet, returns the plan's earlier approval().
  std::optional<std::int64_t> lost_approval(const Snapshot& snapshot);

 private:
  std::int64_t revision_ = 0;
  std::int64_t latest_change_ = 0;  // The last revision of the plan, the tally or the failures.
  std::int64_t approval_ = 0;
  std::optional<std::int64_t> lost_approval_{};
};

Error no_such_rollout(const Keys& keys);

}  // namespace conclave::rollout
