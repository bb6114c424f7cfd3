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
#include "conclave/store/types.h"

namespace conclave::rollout {

inline constexpr std::string_view kAllRollouts = "+rollout/";

// The keys of a rollout, below "+rollout/<name>/". Their values are session::Fields. Only operators
// write `plan`, `holds`, `list` and `deleted`. A new key for hosts must lie in host_ranges().
//
// Each version that is started is a *round*. Values of another round count as absent, but permits.
struct Keys {
  explicit Keys(std::string_view rollout);

  std::string name;
  std::string root;
  std::string shared = root + "s/";
  // The plan, the pause, the abort; every action of an operator rewrites it.
  std::string plan = shared + "plan";
  std::string tally = shared + "tally";         // how many have begun; every admission rewrites it
  std::string failures = shared + "failures";   // their number, and the stop
  std::string ended = shared + "ended";         // when the latest host has ended, for the soak
  std::string news = shared + "news";           // the latest event that the other keys do not tell
  std::string restored = shared + "restored";   // a pause by a host that has seen a restore
  std::string holders = shared + "h/";          // <id>: a permit
  std::string timers = shared + "t/";           // see machine/store_timer.h
  std::string deadline_timers = timers + "h/";  // <id>: of a permit
  std::string soak_timer = timers + "soak";
  std::string recheck_timer = timers + "recheck";  // runs for the soak and then the deadline
  // <id>+<token>: the receipt for a pinned permit, which only its holder deletes.
  std::string receipts = root + "e/";
  std::string records = root + "r/";   // <id>: a host's result
  std::string rechecks = root + "k/";  // <id>: a host that is done, and still owes its recheck
  std::string serials = root + "m/";   // <id>: of the latest pinned admission; outlasts the round
  std::string notes = root + "n/";     // <id>: the host has asked, and for which window it waits
  // <id>: each is a HostReport; see host_reports.h.
  std::string reports = root + "p/";
  std::string postponements = root + "q/";
  std::string successes = root + "l/";
  std::string warnings = root + "w/";  // <id>: see RolloutResult::warning
  std::string zones = root + "z/";     // <zone>/<ticket>: the zones' queues, as in a semaphore
  std::string gate = root + "g/";      // <ticket>: the queue that follows them; both have leases
  std::string holds = root + "x/";     // <id>: a hold
  std::string list = root + "y/";      // <number>: a part of the list of hosts
  // The round of the last plan that was deleted, which a wiped store lacks.
  std::string deleted = root + "deleted";

  // The key of `id` below one of the prefixes above, and the way back.
  static std::string of(const std::string& prefix, std::string_view id);
  static std::string id_in(const std::string& prefix, std::string_view key);
  std::string receipt(std::string_view id, const std::string& token) const;
  // Empty for a host without a zone.
  std::string zone_queue(std::string_view zone) const;
  // The ranges of keys that a host writes, each from its first key up to but without its second.
  std::vector<std::pair<std::string, std::string>> host_ranges() const;
};

struct StoredPlan {
  RolloutPlan terms{};     // without `hosts`, which have keys of their own
  std::int64_t round = 0;  // the time of the start, but above every round before it
  bool paused = false;
  std::string pause_reason{};
  bool aborted = false;
  std::string abort_reason{};
  bool has_list = false;
  bool inherited = false;
  std::string local_zone{};
  // The cluster in which the plan was started or last resumed; 0 if that store has no id. Release
  // 0.2.0 drops the field whenever it writes the plan.
  std::optional<std::uint64_t> cluster{};
  std::int64_t resumed_ms = 0;  // the time of the last resume, but above every one before it

  // Rises with each start and resume. A restore can only lower it, so a higher value than a host
  // knows shows that an operator has decided since.
  std::int64_t approval() const { return std::max(round, resumed_ms); }

  void describe(session::FieldCodec& codec);
  std::string encode() const;
  static std::optional<StoredPlan> decode(std::string_view value);
};

// The list of a plan's hosts.
//
// A hash of the id spreads the hosts over a fixed number of keys. So one transaction can replace
// the whole list together with the plan, and a host reads only the part that may have its own id. A
// part has the line "ID<tab>ZONE" for each of its hosts.

// The key of the part that has `id`, if it is listed. `prefix` is Keys::list.
std::string list_part_of(const std::string& prefix, std::string_view id);
// The keys and values of all parts, also of the empty ones. There are none without hosts.
std::map<std::string, std::string> list_parts(const std::string& prefix,
                                              const std::vector<RolloutPlan::Host>& hosts);

// `parts` are the values of some parts, one after the other.
//
// The zone of a host, which may be empty; nullopt: the host is not listed.
std::optional<std::string> listed_zone(std::string_view parts, std::string_view id);
// Sorted by id.
std::vector<RolloutPlan::Host> listed_hosts(std::string_view parts);

// A success changes nothing here, so that hosts which end do not disturb an admission.
struct Tally {
  std::int64_t begun = 0;
  std::int64_t first = 0;   // hosts of the first wave that are at work or done
  bool past_first = false;  // the second wave has opened
  std::vector<std::string> canaries_passed{};

  void describe(session::FieldCodec& codec);
  std::string encode(std::int64_t round) const;
  static Tally decode(std::string_view value, std::int64_t round);
  friend bool operator==(const Tally&, const Tally&) = default;
};

struct Failures {
  std::int64_t count = 0;
  std::string stop{};  // why the rollout has stopped; empty: it has not

  void describe(session::FieldCodec& codec);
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
  std::int64_t approval = 0;  // of the plan at the admission
  std::int64_t serial = 0;    // rises with each pinned admission of this id, in all rounds
  std::string drain_host{};
  std::string address{};
  std::string timer{};         // the key of the deadline's timer; empty: `deadline_ms` counts
  std::int64_t timer_ms = 0;   // its length
  bool timer_running = false;  // not stored: Snapshot::read() finds it out
  bool is_recheck = false;     // not stored: it is one of Snapshot::owed_rechecks, and no permit
  std::vector<std::string> drain_aliases{};
  std::vector<std::string> groups{};  // see groups.h

  bool is_counted() const { return overdue || !failure.empty(); }
  // `now_ms` counts only for a permit without a timer, which release 0.2.0 has written.
  bool is_late(std::int64_t now_ms) const;
  void describe(session::FieldCodec& codec);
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
  std::string address{};
  // The machines that were done under this id before `machine` asked. Without them, two machines
  // with one id would take each other for new installations, and upgrade in turns for ever.
  std::vector<std::string> former_machines{};

  void describe(session::FieldCodec& codec);
  std::string encode(std::int64_t round) const;
  // A value that cannot be read is a failure.
  static Record decode(std::string_view value, std::int64_t round);
};

// Whether two values of RolloutRequest::machine stand for the same installation.
bool is_same_machine(std::string_view one, std::string_view other);

// A waiting host, in a queue or in a note.
struct Waiter {
  std::string id{};
  std::string zone{};
  std::int64_t since_ms = 0;
  std::int64_t until_ms = 0;  // of a note: when the window opens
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

// What RolloutPermit::saved has: enough to put the permit back into a store that has lost it.
struct SavedPermit {
  Holder holder{};
  StoredPlan plan{};

  RolloutPermit permit(bool resumed) const;
  static Result<SavedPermit> decode(std::string_view saved);
};

// An obstacle names this many of the hosts that owe a recheck.
inline constexpr std::int64_t kRechecksNamed = 5;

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
  std::int64_t latest_serial = 0;  // of the host's admissions
  std::int64_t deleted_round = 0;
  std::int64_t deleted_revision = 0;
  std::int64_t ended_revision = 0, restored_revision = 0;
  std::int64_t soak_timer_ms = 0;  // the length with which it was started; 0: there is none
  bool soak_timer_running = false;
  bool noted = false;  // the host has a note
  // Hosts that owe a recheck: the first few, and the snapshot's own if it does.
  std::set<std::string> rechecks{};
  // The same hosts in the form of holders, because a late recheck is counted like a late permit.
  std::vector<Holder> owed_rechecks{};
  bool has_recheck_timer = false;  // hosts of earlier releases start none
  bool recheck_timer_running = false;
  std::string list{};         // the parts of the list of hosts that were read
  std::uint64_t cluster = 0;  // that has answered; 0: unknown
  std::string restored{};     // why the plan counts as paused after a restore; empty: it does not

  const Holder* own() const;
  std::int64_t round() const { return plan ? plan->round : 0; }
  // What an order may be made to depend on: the last change of the plan or the failures.
  std::int64_t order_revision() const { return std::max(plan_revision, failures_revision); }

  // The reads for a snapshot; the answers to further ones may follow theirs. With a `token` it has
  // the receipt, and no holder but the host itself.
  static Txn request(const Keys& keys, const std::string& id, const std::string& token = "");
  // `timers` is what this process has seen of the timers so far, and `cluster` has answered.
  // Errors: corrupt.
  static Result<Snapshot> read(const Keys& keys, const std::string& id, const TxnResult& answer,
                               machine::TimerWatch& timers, Instant now, std::uint64_t cluster = 0);
  // For a process that reads only once.
  static Result<Snapshot> read(const Keys& keys, const std::string& id, const TxnResult& answer,
                               std::uint64_t cluster = 0);
};

// Tells from successive snapshots whether the store has gone back.
class RestoreDetector {
 public:
  // Compares with the latest snapshot that lost_approval() has got.
  bool has_gone_back(const Snapshot& snapshot) const;
  // If it has, and does not show the pause yet, returns the approval of the plan before that.
  std::optional<std::int64_t> lost_approval(const Snapshot& snapshot);

 private:
  std::int64_t revision_ = 0;
  std::int64_t latest_change_ = 0;  // of the plan, the tally or the failures
  std::int64_t approval_ = 0;
  std::optional<std::int64_t> lost_approval_{};
};

Error no_such_rollout(const Keys& keys);

}  // namespace conclave::rollout
