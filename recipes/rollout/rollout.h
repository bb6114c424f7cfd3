#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/base/lifetime.h"
#include "conclave/base/result.h"
#include "conclave/rollout/plan.h"
#include "conclave/rollout/rollout_state.h"
#include "conclave/store/store.h"

namespace conclave {

namespace rollout {
struct SeenTimers;
}

// Says when a blocking call of Rollout gives up, and how the call reports its progress.
struct RolloutWait {
  std::stop_token stop{};
  std::optional<Instant> deadline{};
  // Both callbacks run on the waiting thread and must not throw. `on_refusal` is called whenever
  // the reason for the wait changes. `on_note` receives status messages, for example about outages.
  std::function<void(const RolloutRefusal&)> on_refusal{};
  std::function<void(const std::string&)> on_note{};
};

// The result of the health check that an upgraded host repeats before the next wave may start.
struct RolloutRecheck {
  std::int64_t ticket = 0;  // Copy this from RolloutAdmission::recheck.
  std::string failure{};    // Why the health check failed. Empty if it passed.
};

struct RolloutRequest {
  std::string id{};    // The host's name. It must be the same in every request.
  std::string zone{};  // The host's failure domain, such as a rack. Empty means none.
  // Identifies the machine across reboots; for example, use the text of /etc/machine-id. While this
  // machine holds the permit, other machines with the same `id` are refused. After the upgrade,
  // another machine with this `id` counts as a reinstalled host, and must upgrade too. If `machine`
  // is empty, any caller that knows the `id` can use the permit, or release() it.
  std::string machine{};
  bool standing_only = false;  // If true, the request is refused if the plan has a version.
  // The TTL of the host's lease in the queue. If a waiting host dies, others wait up to this long.
  std::chrono::seconds ttl{10};
  // The address, without a port, under which this machine's service instances are registered, as in
  // "10.0.0.7". It is required if the plan keeps a minimum of instances up (`keep_up`). The caller
  // must take the instances out of traffic itself, for example with decide_host().
  std::string drain_host{};
  // If the plan sets `recheck`, upgraded hosts repeat their health check before the next wave. To
  // take part, set this and `machine`. acquire() then waits until the check is due, and returns a
  // ticket in RolloutAdmission::recheck. Run the check, and call acquire() again with the result in
  // `rechecked`.
  bool rechecks = false;
  // If true, the request asks only for a recheck. A host that still has to upgrade gets no permit,
  // and is refused with the reason `done`.
  bool rechecks_only = false;
  std::optional<RolloutRecheck> rechecked{};
  // Set this if you request permits on behalf of other machines. Maintenance windows in "local"
  // time then use the time zone stored with the plan, if any, instead of this machine's.
  bool use_plan_zone = false;
  std::string address{};  // The status shows this text beside the id. At most 256 bytes.
  // Further addresses and names under which this machine's service instances may be registered.
  std::vector<std::string> drain_aliases{};
  // Leave the next two fields empty. `conclave rollout run` uses them to recognize the machine's
  // service instances behind NAT or under a DNS alias.
  std::string fingerprint{};
  std::vector<std::string> drain_names{};
};

// A host's permission to upgrade. This is a plain value: destroying it does not release the permit.
struct RolloutPermit {
  std::string id{};
  std::string version{};  // The version to install. Empty if the plan has no version.
  std::int64_t deadline_ms = 0;
  bool resumed = false;  // True if this id already held the permit before the request.
  // Everything that keep() and finish() need. Write it to disk to continue after a reboot.
  std::string saved{};

  // Rebuilds a permit from its `saved` text. Errors: corrupt.
  static Result<RolloutPermit> restore(const std::string& saved);
  // Returns true if the plan saved in this permit has an open maintenance window at this Unix time.
  bool is_in_window(std::int64_t time_ms) const;
  // Returns true if this permit and `earlier` are for the same version, with no `retry` in between.
  // A host can get a second permit if a restore of the store has erased its result. If the upgrade
  // under `earlier` succeeded, skip the upgrade and finish() this permit as a success.
  bool repeats(const RolloutPermit& earlier) const;
};

struct RolloutAdmission {
  std::optional<RolloutPermit> permit{};
  RolloutRefusal refusal{};  // Meaningful only if there is no permit.
  std::int64_t recheck = 0;  // If not 0, the host must check its health now. See RolloutRecheck.
  // True if another machine has already finished the upgrade under the same host id. If `permit` is
  // set too, the caller's machine was treated as a new installation.
  bool done_as_other_host = false;
  // True if the host has yet to upgrade, but got no permit because its request set `rechecks_only`.
  bool is_due = false;
};

struct RolloutResult {
  enum class Kind : std::uint8_t {
    success,
    postponed,  // The host has changed nothing, and will request a permit again later.
    failure,
    broken,  // The upgrade failed midway. The host keeps its permit until an operator frees it.
  };
  Kind kind = Kind::success;
  std::string reason{};
  // An optional warning about a successful upgrade. Rollout::status() shows it until the host
  // succeeds again, a new version starts, or an operator uses `forgive`.
  std::string warning{};
  // The output of a failed upgrade, such as its errors. Rollout::status() shows the last 2 KiB.
  std::string output{};

  friend bool operator==(const RolloutResult&, const RolloutResult&) = default;
};

struct RolloutTerms {
  RolloutPlan plan{};
  std::int64_t revision = 0;  // The same number as RolloutState::revision.
  bool stopped = false;
  bool inherited = false;  // The value of RolloutOrder::inherited when the plan was started.
  // The time zone of the machine that started the plan or last set its windows. Empty if unknown.
  std::string local_zone{};
};

// An operator's command to a rollout. Pass it to Rollout::order().
struct RolloutOrder {
  enum class Kind : std::uint8_t {
    // Creates the rollout, or begins a new version. A new version clears the hosts' results and
    // failures. It does not affect running upgrades, a `hold` or a `pause`. The new plan replaces
    // all settings of the old plan, even the maintenance windows. Starting the current plan again
    // changes nothing, except that it undoes an `abort`.
    start,
    set,      // Replaces the plan. The version and the canaries must not change.
    pause,    // Admits no host until `resume`.
    resume,   // Ends a pause, even one caused by restoring a backup. Failures are not cleared.
    forgive,  // Clears failures and warnings, so a stopped rollout continues. A pause stays.
    hold,     // Keeps the host out of this and all later versions, until `unhold`.
    unhold,
    // Lets the rollout go on without upgrading this host. A host that keeps a pinned permit is told
    // to stop, and frees the permit with its result. If the host does not respond within 5 s,
    // order() frees the permit. If the host has already upgraded, the next wave stops waiting for
    // it to repeat its health check.
    skip,
    retry,    // Lets a failed, overdue, skipped or finished host run again.
    release,  // Frees the host's permit. The host cannot run again until `retry`.
    abort,    // Admits no more hosts, and gives the waiting hosts a final refusal.
    erase,    // Deletes the rollout. While a host holds a permit, this needs `force`.
    // Removes a host that is gone for good: frees its permit, ends its `hold`, and skips it in this
    // version. If `conclave rollout run` has drained the host, the drain is removed too, which
    // needs write permission for the registry and the elections. If the command fails, it may be
    // half done, so repeat it.
    retire,
  };
  Kind kind = Kind::pause;
  // The target of `hold`, `unhold`, `skip`, `retry`, `release` and `retire`: a host's id, or a host
  // name or address that matches only one host.
  std::string host{};
  std::string reason{};  // One line of text, which status() shows.
  RolloutPlan plan{};
  // `hold`, `skip` and `retire` need this for a host that the rollout does not know.
  // For `erase`: deletes the rollout even if hosts hold permits.
  // For `set`, or `start` with `inherited`: matters only if the store has lost the plan's host list
  // and `plan` gives no new list. Every host is then allowed if `force` is set, and refused if not.
  bool force = false;
  // If not 0, the order fails with Errc::mismatch unless RolloutState::revision has this value.
  std::int64_t if_revision = 0;
  // For `start`: set this if you copied settings from the previous version's plan. If an operator
  // repeats `conclave rollout start`, the command reads the stored flag and keeps the copied
  // settings.
  bool inherited = false;
  // For `start` and `set`: the time zone to store for windows in "local" time. The default is this
  // machine's zone. A `set` that leaves windows and blackouts alone keeps the stored zone instead.
  std::string local_zone{};
};

// Upgrades or reboots a fleet a few hosts at a time, following a plan that is kept in the store.
//
// Caveats:
// - A permit has no lease. Only finish(), release(), an operator or `release_overdue` frees it.
// - Run keep() during an upgrade, or the host will not notice that its permit was revoked.
// - Stopping a rollout does not interrupt running upgrades.
// - Two processes with the same `id` and `machine` get the same permit, so run only one.
//
// Restoring a backup can erase a failure or a pause. So the rollout pauses itself until `resume` if
// a host notices a restore, or if the cluster's id changes. A restore of etcd can go unnoticed if
// the id stays the same and no host is waiting or upgrading. Then pause the rollout yourself.
//
// Guarantees: a host never gets a new permit beyond the limits, before its wave, during a `pause`
// or a `hold`, or after failures have stopped the rollout. Only hosts that ask get a permit, and a
// host that is done gets no second permit for that version. The number of requests that a host
// sends does not grow with the number of waiting or finished hosts.
//
// Every call can fail with the store's errors, or with corrupt if the stored plan is unreadable. A
// name, id or zone that is empty, too long or has control characters gives invalid_argument.
//
// Permissions: an operator reads and writes the prefix "+rollout/<name>/". A host reads that prefix
// and the services of `keep_up`, but writes only some keys; see docs/security.md.
//
// Threads: any thread may call the methods, except the client's own threads. No session is needed.
//
// Reuse one Rollout object for all calls. Hosts' deadlines are measured by leases, and etcd
// restarts all lease TTLs when it elects a new Raft leader. The object also measures each deadline
// on its own clock, so that an election does not extend the deadline.
//
// Lifetime: the store, which may be a Client, must outlive this object.
//
//   const Rollout upgrades(client, "upgrades");
//   Result<RolloutAdmission> asked = upgrades.acquire({.id = "web-3", .machine = machine_id});
//   if (!asked) return asked.error();
//   if (!asked->permit) return report(asked->refusal.text);  // done, skipped, …
//   const bool good = install(asked->permit->version);
//   return upgrades.finish(*asked->permit, {good ? RolloutResult::Kind::success
//                                                : RolloutResult::Kind::failure});
class Rollout {
 public:
  Rollout(Store& store, std::string name);

  const std::string& name() const CONCLAVE_LIFETIME_BOUND { return name_; }

  // Requests a permit without queueing. Blocks for at most 5 s, or 8 s if the store's reply is lost
  // while the permit is being taken. A host that already holds a permit gets that permit again,
  // even if the rollout has been paused, stopped or aborted.
  // Errors: unavailable; resource_exhausted if the store is full; refused if this machine lacks the
  // plan's time zone; unknown_outcome if the host might now hold a permit, so call again.
  Result<RolloutAdmission> try_acquire(const RolloutRequest& request) const;
  // Waits for a permit or a final refusal, even through outages. At `wait.deadline` it returns the
  // latest refusal, or an error of try_acquire() if the store is unreachable. If `wait.stop` is
  // triggered, it fails with cancelled. Before it gives up, the call waits up to 3 s for a pending
  // transaction, so it may still return a permit. While the maintenance window is closed or the
  // host is on hold, the host waits outside the queue and needs no lease.
  Result<RolloutAdmission> acquire(const RolloutRequest& request,
                                   const RolloutWait& wait = {}) const;
  // Frees the permit of host `id` and records a success. Returns false if the host has no permit,
  // or if its request set `machine`; in the latter case, use finish(). The call works on a full
  // store too, provided that the plan has no version and the host is not overdue. Each request to
  // the store blocks for at most 5 s. Errors: not_found if the rollout does not exist.
  Result<bool> release(const std::string& id) const;

  // Checks with the store that the host still holds the permit, and waits through outages. If the
  // store has lost the permit, the call writes it back, provided that the request set `machine`.
  // Errors: not_held if the permit was revoked (call finish() with `postponed` to clean up);
  // refused if the host has failed and needs `retry`; cancelled; unavailable at the deadline.
  Result<void> confirm(const RolloutPermit& permit, const RolloutWait& wait = {}) const;
  // Like confirm(), but keeps watching the permit, and returns only with an error. Run it on a
  // second thread during the upgrade. If the host becomes overdue, the call records the failure.
  Result<void> keep(const RolloutPermit& permit, const RolloutWait& wait) const;
  // Reports the upgrade's result, and waits until the store has recorded it. The call is
  // idempotent. If a restore has erased the result, call finish() again to write it back.
  // Errors: not_held if the permit was revoked (a success is still recorded); mismatch if the store
  // was restored to an earlier version of the plan; cancelled; unavailable.
  Result<void> finish(const RolloutPermit& permit, const RolloutResult& result,
                      const RolloutWait& wait = {}) const;

  // The calls below are for operators. Each request waits for at most 5 s. A call fails with
  // not_found if the rollout or the host does not exist.
  //
  // Returns the names of all rollouts, at the cost of two reads per rollout.
  static Result<std::vector<std::string>> names(Store& store);
  Result<RolloutState> status() const;
  // Returns the plan. Unlike status(), this does not read the hosts that are waiting or done.
  Result<RolloutTerms> terms() const;
  // Executes an operator's command. A failed command has changed nothing, unless the error is
  // unknown_outcome or the command is `skip` or `retire`.
  // Errors: invalid_argument (see RolloutPlan::check()); refused if the rollout's state forbids the
  // command; mismatch (see RolloutOrder::if_revision).
  Result<void> order(const RolloutOrder& order) const;
  // Records overdue hosts as failed, and frees their permits if the plan has release_overdue.
  // acquire() and try_acquire() do the same, so this is needed only while no host is calling them.
  Result<void> count_overdue() const;
  // Calls `on_event` on this thread for each new event, in order, until `wait.stop` or
  // `wait.deadline`. Once the watch has begun, outages do not end it. When a host becomes overdue,
  // the call stores the failure with count_overdue(). If the user lacks write permission, the
  // failure is not stored, but `on_event` still receives it.
  Result<void> watch(const std::function<void(const RolloutEvent&)>& on_event,
                     const RolloutWait& wait) const;

 private:
  Store* store_;
  std::string name_;
  std::shared_ptr<rollout::SeenTimers> timers_;
};

}  // namespace conclave
