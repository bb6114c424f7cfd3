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
// write `plan`, `holds`, `list` and `deleted`. If you add a key that hosts write, make sure that
// host_ranges() covers it, because hosts' write permissions come from there.
//
// Each new version gets a new plan id, called `round`. A stored value that carries another plan's
// id is ignored, unless the value is a permit.
struct Keys {
  explicit Keys(std::string_view rollout, std::string_view client_namespace = {});

  std::string name;
  std::string key_namespace;  // Used only in the commands that messages suggest.
  std::string root;
  std::string shared = root + "s/";
  // Stores the plan, and whether it is paused or aborted. Each operator command rewrites this key.
  std::string plan = shared + "plan";
  std::string tally = shared + "tally";  // Counts started hosts. Each new permit rewrites this key.
  std::string failures = shared + "failures";  // Counts failures, which may stop the rollout.
  // Stores when a host last finished. The wait before the next wave (the soak) starts at that time.
  std::string ended = shared + "ended";
  std::string news = shared + "news";  // The latest event for Rollout::watch() to report.
  // A host writes this key to pause the rollout when it detects a restore from a backup.
  std::string restored = shared + "restored";
  std::string holders = shared + "h/";  // One permit for each host id.
  // Copies of the permits of failed upgrades. Each stays until its host succeeds, in any version.
  std::string unrepaired = shared + "u/";
  std::string timers = shared + "t/";  // Leased keys that act as timers by expiring.
  std::string deadline_timers = timers + "h/";
  std::string soak_timer = timers + "soak";
  // Hosts must report their second health check before this timer expires.
  std::string recheck_timer = timers + "recheck";
  // Each permit that is tied to a machine has a second key here (its receipt), which only the
  // holder deletes. If the permit is gone but its receipt remains, the permit was revoked.
  std::string receipts = root + "e/";
  std::string records = root + "r/";  // The result of each host.
  // One key for each host that has upgraded but still has to pass its second health check.
  std::string rechecks = root + "k/";
  // A copy of each host's latest pinned permit, with its serial and names. It outlasts the version.
  std::string serials = root + "m/";
  // Keys that let Rollout::status() show hosts that have requested a permit but are in no queue.
  std::string notes = root + "n/";
  std::string needs = root + "f/";  // Which group cannot spare a canary; see rules/needs.h.
  // What each host is doing now. This is only for display.
  std::string reports = root + "p/";
  std::string postponements = root + "q/";  // Each host's postponed upgrade, only for display.
  std::string successes = root + "l/";      // Each host's last success, only for display.
  std::string check_ins = root + "v/";      // Each host's last sign of life, only for display.
  std::string warnings = root + "w/";       // The warning, if any, from each host's last success.
  // One queue of waiting hosts for each zone. Each waiting host's key is attached to its lease.
  std::string zones = root + "z/";
  std::string gate = root + "g/";   // The main queue. A host joins it once it is first in its zone.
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
  RolloutPlan terms{};  // The settings, without the hosts, which are stored separately.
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
  // no id. The plans of release 0.2.0 lack this field.
  std::optional<std::uint64_t> cluster{};
  // The time of the last `resume` command, raised if needed to exceed any earlier start or resume.
  std::int64_t resumed_ms = 0;

  // Returns when an operator last started or resumed the rollout. Each `start` or `resume` raises
  // the value, and restoring a backup can only lower it, so a higher value proves a newer command.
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
// Splits the host list into the keys and values to store, including keys that get no host. Returns
// an empty map if `hosts` is empty.
std::map<std::string, std::string> list_parts(const std::string& prefix,
                                              const std::vector<RolloutPlan::Host>& hosts);

// Looks up host `id` in `parts`, which is one or more concatenated pieces of the stored host list.
// Returns the host's zone, which may be "", or nullopt if the host is not found.
std::optional<std::string> listed_zone(std::string_view parts, std::string_view id);
std::vector<RolloutPlan::Host> listed_hosts(std::string_view parts);

// Counts the hosts that have started to upgrade to the current version. Every change to this value
// makes concurrent attempts to take a permit fail. So only a canary's success changes the tally.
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
  // The hosts that were overdue at the latest `forgive`. If one of these hosts then fails, the
  // failure is counted. Release 0.5 drops this list, and so never counts the failure.
  std::vector<std::string> forgiven{};

  void describe(session::FieldCodec& codec);
  std::string encode(std::int64_t round) const;
  static Failures decode(std::string_view value, std::int64_t round);
  friend bool operator==(const Failures&, const Failures&) = default;
};

// The values of Holder::reboot_mode.
inline constexpr const char* kNeverReboots = "never";
inline constexpr const char* kRebootsIfNeeded = "if_needed";
inline constexpr const char* kAlwaysReboots = "always";

// The stored form of a host's permit, below Keys::holders.
struct Holder {
  std::string id{};
  std::string zone{};
  std::string version{};
  std::string machine{};
  std::string token{};  // A random value that identifies this permit.
  std::int64_t round = 0;
  std::int64_t attempt = 0;
  std::int64_t since_ms = 0;
  std::int64_t deadline_ms = 0;
  bool fresh = false;  // True if granting this permit added the host to the count of started hosts.
  bool first_wave = false;
  bool overdue = false;  // The deadline has passed, and was counted as a failure.
  // Why the upgrade failed midway, if it did. If this is set, the failure has been counted.
  std::string failure{};
  std::int64_t mod_revision = 0;
  // When an operator had last started or resumed the rollout, as of this permit's grant.
  std::int64_t approval = 0;
  // Increases with each permit of this host, even across versions. It is 0 if `machine` is empty.
  std::int64_t serial = 0;
  std::string drain_host{};
  std::string address{};
  std::string timer{};  // The key that expires at the deadline, if there is one.
  std::int64_t timer_ms = 0;
  bool timer_running = false;  // Snapshot::read() computes this field, which is not stored.
  bool is_recheck = false;     // A pending health check, not a real permit. Not stored.
  std::vector<std::string> drain_aliases{};
  std::vector<std::string> groups{};  // The cluster and elections that the host is a member of.
  std::string fingerprint{};          // See LocatedHost::fingerprint.
  std::vector<std::string> drain_names{};  // See LocatedHost::shared_names.
  std::vector<std::string> services{};     // The services with an instance on the host.
  // A copy of Record::former_hosts, for a process that ends this permit without reading the Record.
  std::vector<std::string> former_hosts{};
  std::string reboot_mode{};  // Whether the run reboots the machine. Empty if that is unknown.
  bool notes_repair = false;  // A success deletes its Keys::unrepaired key. False in 0.11.
  std::string rollout{};      // Set only in GroupSurvey::other_permits. Not stored.
  std::string skip_reason{};  // The operator's reason, if is_skipped().
  bool stopping = false;      // The host has seen the skip, and frees the permit after its script.
  std::string output{};       // The end of the upgrade's output, if `failure` is set.

  // A skip appends this to the token. The host sees its permit as revoked, but the limit counts it.
  static constexpr std::string_view kSkippedSuffix = "-skipped";
  bool is_skipped() const { return token.ends_with(kSkippedSuffix); }
  bool is_counted() const { return overdue || !failure.empty(); }
  // FleetLock and releases up to 0.7 store no reboot mode. Assume that their standing plans reboot.
  bool may_reboot() const {
    return reboot_mode.empty() ? version.empty() : reboot_mode != kNeverReboots;
  }
  bool is_upgrade() const {
    return !version.empty() || !may_reboot() || reboot_mode == kRebootsIfNeeded;
  }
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
  bool begun = false;  // The host is included in the count of started hosts.
  std::int64_t attempts = 0;
  std::string zone{};
  std::string machine{};
  std::string reason{};
  std::int64_t ended_ms = 0;
  std::int64_t took_ms = 0;
  std::string address{};
  // Other machines that have already finished this version under the same host id. Without this
  // list, two machines sharing an id would each look newly installed, and would upgrade for ever.
  std::vector<std::string> former_hosts{};
  std::string output{};  // The end of the upgrade's output, if it has failed.

  void describe(session::FieldCodec& codec);
  std::string encode(std::int64_t round) const;
  // An unreadable value is decoded as a failed host.
  static Record decode(std::string_view value, std::int64_t round);
};

// Describes a waiting host. This is the value of its key in a queue, or below Keys::notes.
struct Waiter {
  std::string id{};
  std::string zone{};
  std::int64_t since_ms = 0;
  std::int64_t until_ms = 0;  // When the next maintenance window opens. It is 0 in a queue's key.
  std::string drain_host{};
  std::vector<std::string> drain_aliases{};
  std::string fingerprint{};
  std::vector<std::string> drain_names{};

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

// What a host saves about its permit. It suffices to recreate the permit if the store loses it.
struct SavedPermit {
  Holder holder{};
  StoredPlan plan{};

  RolloutPermit permit(bool resumed) const;
  static Result<SavedPermit> decode(std::string_view saved);
};

// How many hosts are named in the message that lists the pending second health checks.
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
  // The mod_revision of the key that each field is named after, or 0 if that key is absent.
  std::int64_t plan_revision = 0, tally_revision = 0, failures_revision = 0, record_revision = 0;
  // The transaction that grants a permit compares these raw values as well as the mod_revisions,
  // because a store that was restored from a backup can reuse a revision number.
  std::string plan_value{}, tally_value{}, failures_value{};
  std::int64_t latest_serial = 0;  // The serial number of the host's latest permit.
  std::int64_t deleted_round = 0;
  std::int64_t deleted_revision = 0;
  std::int64_t ended_revision = 0, restored_revision = 0;
  std::int64_t soak_timer_ms = 0;  // The length of the wait between waves, or 0 if it has no timer.
  bool soak_timer_running = false;
  // True if the host has a key that makes the status show it while it is in no queue.
  bool noted = false;
  // The ids of the first few hosts that still have to pass their second health check. If host `id`
  // still has to pass the check, it is always included.
  std::set<std::string> rechecks{};
  // Hosts that have upgraded but still have to pass their second health check. They are represented
  // like permits, so that the same code handles the missed deadlines of both.
  std::vector<Holder> owed_rechecks{};
  // Whether a deadline was started for the second health checks. Older releases never start one.
  bool has_recheck_timer = false;
  bool recheck_timer_running = false;
  std::string list{};         // The pieces of the host list that were read, concatenated.
  std::uint64_t cluster = 0;  // The id of the cluster that answered, or 0 if unknown.
  std::string restored{};     // If a restore has paused the rollout, the reason to display.
  // The numbers of permits and of deadline timers. Set only if a brief read has omitted some.
  std::int64_t permit_count = 0, timer_count = 0;
  std::int64_t oldest_permit_revision = 0;  // a create revision; set with `permit_count`

  std::int64_t permits() const { return std::max<std::int64_t>(permit_count, std::ssize(holders)); }
  const Holder* own() const;
  std::int64_t round() const { return plan ? plan->round : 0; }
  // Returns the last revision that changed the plan or the failures. An operator can make a command
  // conditional on this value.
  std::int64_t order_revision() const { return std::max(plan_revision, failures_revision); }

  // Returns the reads for a snapshot. The caller may append more reads. With a `token`, the request
  // reads only the keys needed to check the token's permit. If `is_brief` is set, the request reads
  // the oldest permit and the host's own, and only counts the others.
  static Txn request(const Keys& keys, const std::string& id, const std::string& token = "",
                     bool is_brief = false);
  // Builds a snapshot from the response to request(). `timers` remembers the timers that this
  // process has seen so far, and `cluster` is the id of the cluster that answered. Errors: corrupt.
  static Result<Snapshot> read(const Keys& keys, const std::string& id, const TxnResult& response,
                               machine::TimerWatch& timers, Instant now, std::uint64_t cluster = 0);
};

// Detects a restore from a backup, by comparing successive snapshots.
class RestoreDetector {
 public:
  // Whether `snapshot` is older than the last snapshot that was passed to lost_approval().
  bool has_gone_back(const Snapshot& snapshot) const;
  // If the store was restored from a backup and the rollout has no restore pause yet, returns the
  // time of the last `start` or `resume` command seen before the restore.
  std::optional<std::int64_t> lost_approval(const Snapshot& snapshot);

 private:
  std::int64_t revision_ = 0;
  // The last revision that changed the plan, the count of started hosts or the count of failures.
  std::int64_t latest_change_ = 0;
  std::int64_t approval_ = 0;
  std::optional<std::int64_t> lost_approval_{};
};

Error no_such_rollout(const Keys& keys);

}  // namespace conclave::rollout
