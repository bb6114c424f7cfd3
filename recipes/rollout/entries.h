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
// A *round* is one run of a version, and StoredPlan::round is its id. Values from other rounds
// count as absent, except for permits. A permit is *pinned* if RolloutRequest::machine was set.
struct Keys {
  explicit Keys(std::string_view rollout);

  std::string name;
  std::string root;
  std::string shared = root + "s/";
  // Stores the plan, and whether it is paused or aborted. Each operator command rewrites this key.
  std::string plan = shared + "plan";
  std::string tally = shared + "tally";        // Counts started hosts. Each admission rewrites it.
  std::string failures = shared + "failures";  // Counts failures, which may stop the rollout.
  // Stores when a host last finished. The wait before the next wave (the soak) starts at that time.
  std::string ended = shared + "ended";
  std::string news = shared + "news";  // The latest event for Rollout::watch() to report.
  // A host writes this key to pause the rollout when it detects a restore from a backup.
  std::string restored = shared + "restored";
  std::string holders = shared + "h/";  // One permit for each host id.
  std::string timers = shared + "t/";   // The timers of machine/store_timer.h.
  std::string deadline_timers = timers + "h/";
  std::string soak_timer = timers + "soak";
  // This timer runs for the plan's `soak` plus its `deadline`, and limits the second health checks.
  std::string recheck_timer = timers + "recheck";
  // Each permit that is tied to a machine has a second key here (its receipt), which only the
  // holder deletes. If the permit is gone but this key remains, the permit was revoked.
  std::string receipts = root + "e/";
  std::string records = root + "r/";  // The result of each host.
  // One key for each host that has upgraded but still has to pass its second health check.
  std::string rechecks = root + "k/";
  // The Holder::serial of each host's latest permit. Starting a new version keeps these keys.
  std::string serials = root + "m/";
  // Keys that let Rollout::status() show hosts that have requested a permit but are in no queue.
  std::string notes = root + "n/";
  // The next three prefixes hold one HostReport for each host. See host_reports.h.
  std::string reports = root + "p/";
  std::string postponements = root + "q/";
  std::string successes = root + "l/";
  std::string warnings = root + "w/";  // The RolloutResult::warning of each host's last success.
  // One queue of waiting hosts for each zone. Each waiting host's key is attached to its lease.
  std::string zones = root + "z/";
  std::string gate = root + "g/";   // The main queue, which a host joins after its zone's queue.
  std::string holds = root + "x/";  // The hosts that an operator has excluded with `hold`.
  std::string list = root + "y/";   // The plan's host list, split across several keys.
  // Stores the id (StoredPlan::round) of the last plan that an operator deleted. With this key, a
  // host can distinguish a deliberate deletion from a store that has lost its data.
  std::string deleted = root + "deleted";

  // Returns the key of host `id` below one of the prefixes above. id_in() is the inverse.
  static std::string of(const std::string& prefix, std::string_view id);
  static std::string id_in(const std::string& prefix, std::string_view key);
  std::string receipt(std::string_view id, const std::string& token) const;
  // Returns the prefix of the zone's queue, or "" for a host without a zone.
  std::string zone_queue(std::string_view zone) const;
  // Returns the half-open key ranges for which a host needs write permission.
  std::vector<std::pair<std::string, std::string>> host_ranges() const;
};

struct StoredPlan {
  RolloutPlan terms{};  // `terms.hosts` is empty, because the host list is below Keys::list.
  // The plan's id. It is the start time in ms, raised if needed to exceed all earlier ids.
  std::int64_t round = 0;
  bool paused = false;
  std::string pause_reason{};
  bool aborted = false;
  std::string abort_reason{};
  bool has_list = false;
  bool inherited = false;
  std::string local_zone{};
  // The id of the cluster in which the plan was started or last resumed, or 0 if that cluster has
  // no id. Release 0.2.0 drops this field whenever it writes the plan.
  std::optional<std::uint64_t> cluster{};
  // The time of the last `resume` command, raised if needed to exceed the previous approval().
  std::int64_t resumed_ms = 0;

  // Returns a number that grows with each `start` and `resume`, and that a restore can only lower.
  // So if it exceeds an earlier reading, an operator has started or resumed the plan since then.
  std::int64_t approval() const { return std::max(round, resumed_ms); }

  void describe(session::FieldCodec& codec);
  std::string encode() const;
  static std::optional<StoredPlan> decode(std::string_view value);
};

// A plan's host list is split across a fixed number of keys (parts) by a hash of the id. So one
// transaction can replace the list together with the plan, and a host reads only its own part. A
// part has one line "ID<tab>ZONE" for each of its hosts.

// Returns the key of the part of the host list that host `id` hashes to. `prefix` is Keys::list.
std::string list_part_of(const std::string& prefix, std::string_view id);
// Returns the keys and values of all parts, including empty parts, or nothing if `hosts` is empty.
std::map<std::string, std::string> list_parts(const std::string& prefix,
                                              const std::vector<RolloutPlan::Host>& hosts);

// Returns the zone of host `id`, which may be "", or nullopt if the host is not in `parts`. `parts`
// is the concatenated values of one or more keys below Keys::list.
std::optional<std::string> listed_zone(std::string_view parts, std::string_view id);
std::vector<RolloutPlan::Host> listed_hosts(std::string_view parts);

// Counts the hosts that have started the current version. A success changes this value only if the
// host is a canary, so other hosts can finish without making a concurrent admission fail.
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

// The stored form of a host's permit, below Keys::holders.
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
  bool overdue = false;  // The deadline has passed, and was counted as a failure.
  // Why the upgrade failed midway, if it did. If this is set, the failure has been counted.
  std::string failure{};
  std::int64_t mod_revision = 0;
  std::int64_t approval = 0;  // StoredPlan::approval() at the time of the admission.
  // Increases with each permit of this host, even across versions. It is 0 if `machine` is empty.
  std::int64_t serial = 0;
  std::string drain_host{};
  std::string address{};
  std::string timer{};         // The key of the deadline's timer. If empty, `deadline_ms` applies.
  std::int64_t timer_ms = 0;   // The duration of the deadline's timer.
  bool timer_running = false;  // Snapshot::read() computes this field, which is not stored.
  bool is_recheck = false;     // True in Snapshot::owed_rechecks only. This field is not stored.
  std::vector<std::string> drain_aliases{};
  std::vector<std::string> groups{};  // The host's memberships, from GroupSurvey::lines().

  bool is_counted() const { return overdue || !failure.empty(); }
  // Whether the deadline has passed. `now_ms` matters only for permits written by release 0.2.0,
  // which have no timer in the store.
  bool is_late(std::int64_t now_ms) const;
  void describe(session::FieldCodec& codec);
  std::string encode() const;
  // An unreadable value still yields a Holder, so that it counts against the limit.
  static Holder decode(std::string id, std::string_view value, std::int64_t mod_revision);
};

// A host's result for the current version, as stored below Keys::records. `state` is one of `due`
// (still has to upgrade), `failed`, `skipped` and `done`.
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
  // Other machines that have already finished this version under the same host id. Without this
  // list, two machines sharing an id would each look newly installed, and would upgrade for ever.
  std::vector<std::string> former_machines{};

  void describe(session::FieldCodec& codec);
  std::string encode(std::int64_t round) const;
  // An unreadable value is decoded as a failed host.
  static Record decode(std::string_view value, std::int64_t round);
};

// Whether two values of RolloutRequest::machine identify the same operating system installation.
bool is_same_machine(std::string_view one, std::string_view other);

// Describes a waiting host. This is the value of its key in a queue, or below Keys::notes.
struct Waiter {
  std::string id{};
  std::string zone{};
  std::int64_t since_ms = 0;
  std::int64_t until_ms = 0;  // When the next maintenance window opens. Set only below Keys::notes.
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

// The most hosts that a refusal's message lists as still needing their second health check.
inline constexpr std::int64_t kRechecksNamed = 5;

// The state of a rollout at one revision: the keys common to all hosts, and the keys of host `id`.
struct Snapshot {
  std::int64_t revision = 0;
  std::optional<StoredPlan> plan{};
  Tally tally{};
  Failures failures{};
  std::int64_t ended_ms = 0;
  std::vector<Holder> holders{};
  std::string id{};  // The host that the snapshot was read for. Empty if there is none.
  Record record{};
  std::optional<std::string> hold{};  // The operator's reason, if `hold` has excluded the host.
  std::int64_t noted_until_ms = 0;
  bool receipt = false;
  // The mod_revision of each of these keys, or 0 if the key is absent.
  std::int64_t plan_revision = 0, tally_revision = 0, failures_revision = 0, record_revision = 0;
  // Admissions also compare these raw values, because a restored store may reuse a revision.
  std::string plan_value{}, tally_value{}, failures_value{};
  std::int64_t latest_serial = 0;  // The value of the host's key below Keys::serials.
  std::int64_t deleted_round = 0;
  std::int64_t deleted_revision = 0;
  std::int64_t ended_revision = 0, restored_revision = 0;
  std::int64_t soak_timer_ms = 0;  // The length of Keys::soak_timer, or 0 if it was not started.
  bool soak_timer_running = false;
  bool noted = false;  // The host has a key below Keys::notes.
  // The first few ids below Keys::rechecks. The host `id` is always included if it has a key there.
  std::set<std::string> rechecks{};
  // The same hosts as in `rechecks`. They are stored as Holders, so that the code for overdue
  // permits can also handle overdue health checks.
  std::vector<Holder> owed_rechecks{};
  // True if Keys::ended says that Keys::recheck_timer was started. Older releases never start it.
  bool has_recheck_timer = false;
  bool recheck_timer_running = false;
  std::string list{};         // The values that were read below Keys::list, concatenated.
  std::uint64_t cluster = 0;  // The id of the cluster that answered, or 0 if unknown.
  std::string restored{};     // If a restore has paused the rollout, the reason to display.

  const Holder* own() const;
  std::int64_t round() const { return plan ? plan->round : 0; }
  // Returns the last revision that changed `plan` or `failures`. See RolloutOrder::if_revision.
  std::int64_t order_revision() const { return std::max(plan_revision, failures_revision); }

  // Returns the reads for a snapshot. The caller may append more reads. If a permit's `token` is
  // given, they include that permit's key below Keys::receipts, and omit other hosts' permits.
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
  // If a restore was detected and the rollout is not yet paused for it, returns the value that
  // StoredPlan::approval() had before the restore. Otherwise returns nullopt.
  std::optional<std::int64_t> lost_approval(const Snapshot& snapshot);

 private:
  std::int64_t revision_ = 0;
  // The last revision that changed Keys::plan, Keys::tally or Keys::failures.
  std::int64_t latest_change_ = 0;
  std::int64_t approval_ = 0;
  std::optional<std::int64_t> lost_approval_{};
};

Error no_such_rollout(const Keys& keys);

}  // namespace conclave::rollout
