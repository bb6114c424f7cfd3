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
  // Ties the permit to one machine. Use a string that is unique to the machine and survives a
  // reboot. While the permit is held, other machines with the same id are refused. Once the host is
  // done, another machine with its id counts as a new installation and has to upgrade. If this is
  // empty, any caller that names the id holds the permit and may release() it.
  std::string machine{};
  bool standing_only = false;
  // The TTL of the host's lease in the queue. If a waiting host dies, it delays others this long.
  std::chrono::seconds ttl{10};
  // The address, without a port, under which this machine's service instances are registered, as in
  // "10.0.0.7". It is required if the plan keeps a minimum of instances up (`keep_up`). The caller
  // must take the instances out of traffic itself, for example with decide_host().
  std::string drain_host{};
  // A plan may require upgraded hosts to repeat their health check before the next wave starts
  // (RolloutPlan::recheck). This applies only to hosts that set `machine`. If `rechecks` is true,
  // acquire() waits until that check is due, and returns a ticket in RolloutAdmission::recheck. Run
  // the check then, and call acquire() again with the result in `rechecked`.
  bool rechecks = false;
  // If true, the request never starts an upgrade. A host that needs one is refused with `done`.
  bool rechecks_only = false;
  std::optional<RolloutRecheck> rechecked{};
  // Set this if you request permits on behalf of other machines. Maintenance windows in "local"
  // time then use the time zone stored with the plan, if any, instead of this machine's.
  bool use_plan_zone = false;
  std::string address{};  // Displayed beside the id, and at most 256 bytes long.
  // Further addresses and names under which this machine's service instances may be registered.
  std::vector<std::string> drain_aliases{};
  // `conclave rollout run` sets these two, to recognize the machine's instances behind NAT or under
  // a DNS alias. Leave them empty.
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
  // Whether a maintenance window is open at this Unix time. Uses the plan saved with the permit.
  bool is_in_window(std::int64_t time_ms) const;
  // Whether this permit is for the same attempt as `earlier`, with no new version or retry between
  // them. If so, and the upgrade under `earlier` succeeded, the store has lost that result in a
  // restore. Do not upgrade again in that case, but pass this permit to finish() as a success.
  bool repeats(const RolloutPermit& earlier) const;
};

// The answer to a request: either a permit, or the reason why the host got none.
struct RolloutAdmission {
  std::optional<RolloutPermit> permit{};
  RolloutRefusal refusal{};  // Meaningful only if there is no permit.
  std::int64_t recheck = 0;  // If not 0, the host must check its health now. See RolloutRecheck.
  // True if another machine has already finished the upgrade under the same host id. If `permit` is
  // set too, the caller's machine was treated as a new installation.
  bool done_as_other_machine = false;
  // True if the host needs the upgrade, but was refused because its request set `rechecks_only`.
  bool is_due = false;
};

struct RolloutResult {
  enum class Kind : std::uint8_t {
    success,
    postponed,  // The host has changed nothing, and will request a permit again later.
    failure,
    broken,  // The upgrade failed midway. The host keeps its permit until an operator decides.
  };
  Kind kind = Kind::success;
  std::string reason{};
  // A warning for the operator that goes with a success. Rollout::status() shows the warning until
  // the host's next success, the next version, or `forgive`.
  std::string warning{};

  friend bool operator==(const RolloutResult&, const RolloutResult&) = default;
};

// The stored plan of a rollout, without the state of its hosts.
struct RolloutTerms {
  RolloutPlan plan{};
  std::int64_t revision = 0;  // Increases with each operator command and each host failure.
  bool stopped = false;
  bool inherited = false;  // True if the plan copied settings from the previous version.
  // The time zone of the machine that last set the plan's maintenance windows, or started the plan.
  // It is empty if that zone is unknown.
  std::string local_zone{};
};

// An operator's command to a rollout. Pass it to Rollout::order().
struct RolloutOrder {
  enum class Kind : std::uint8_t {
    // Creates the rollout, or begins a new version. A new version clears the hosts' results and
    // failures. Running upgrades keep their permits, excluded hosts stay excluded, and a paused
    // rollout stays paused. No setting is kept from the old plan, not even the maintenance windows.
    // Starting the current plan again has no effect, except that it undoes an `abort`.
    start,
    set,      // Replaces the plan. The version and the canaries must not change.
    pause,    // Admits no host until `resume`.
    resume,   // Ends a pause, even one caused by restoring a backup. Failures are not cleared.
    forgive,  // Clears failures and warnings, so a stopped rollout continues. A pause remains.
    hold,     // Keeps the host out of this and all later versions, until `unhold`.
    unhold,
    // Lets the rollout go on without upgrading this host, and frees the host's permit. If the host
    // has already upgraded, the next wave stops waiting for it to repeat its health check.
    skip,
    retry,    // Lets a failed, overdue, skipped or finished host run again.
    release,  // Frees the host's permit. The host cannot run again until `retry`.
    abort,    // Admits no more hosts, and gives the waiting hosts a final refusal.
    erase,    // Deletes the rollout. While a host holds a permit, this needs `force`.
    // Removes a host that is gone for good: it loses its permit, is no longer on hold, and is
    // skipped in this version. If `conclave rollout run` took the host's service instances or
    // election candidates out of service, that is undone too, which needs write permission for the
    // registry and the elections. After an error, repeat the command, because it may be half done.
    retire,
  };
  Kind kind = Kind::pause;
  std::string host{};    // The target of `hold`, `unhold`, `skip`, `retry`, `release` and `retire`.
  std::string reason{};  // One line of text, which status() shows.
  RolloutPlan plan{};
  // For `erase`: deletes the rollout even if hosts hold permits.
  // For `set`, and for `start` with `inherited`: this matters only if the store has lost the plan's
  // host list and the new plan has no list. With `force`, every host can then upgrade. Without
  // `force`, no host can.
  bool force = false;
  // If not 0, the order fails with Errc::mismatch unless RolloutState::revision has this value.
  std::int64_t if_revision = 0;
  // For `start`: true if the caller copied settings from the previous version's plan. The flag is
  // stored, so that repeating the `conclave rollout start` command can produce the same plan.
  bool inherited = false;
  // For `start` and `set`: the time zone that "local" means in the plan's schedule. If this is
  // empty, this machine's zone is stored. But a `set` that changes neither windows nor blackouts
  // keeps the stored zone.
  std::string local_zone{};
};

// Upgrades or reboots a fleet a few hosts at a time, following a plan that is kept in the store.
//
// Caveats: a permit has no lease. It is held until finish(), release(), an operator or the plan's
// release_overdue frees it. Stopping a rollout does not interrupt running upgrades. Each host
// checks maintenance windows against its own clock. Two processes with the same id and machine get
// the same permit, so run only one. An upgrading host needs keep() to notice a revoked permit.
//
// A backup may lack a failure or a pause. So the rollout pauses until `resume` if a host notices a
// restore, or if the cluster's id has changed since the plan was started or last resumed. A restore
// of etcd may keep the cluster's id, and then goes unnoticed unless a host is waiting or upgrading.
// Pause the rollout yourself after such a restore.
//
// Guarantees: no host is admitted beyond the limits, before its wave, or during a `pause`, a `hold`
// or a stop after failures. A host that is done is not admitted for that version again. Only hosts
// that request a permit are admitted. The number of requests that a host sends does not grow with
// the number of waiting or finished hosts.
//
// Every call can fail with the store's errors, with corrupt if the stored plan is unreadable, and
// with invalid_argument if a name, id or zone is empty, too long or has control characters. With
// authentication, an operator needs to read and write the prefix "+rollout/<name>/". A host reads
// that prefix and the services of `keep_up`, but writes only some keys; see docs/security.md.
//
// Threads: any number of threads may call at once, but not the client's own threads. No session is
// needed. Reuse one object for a rollout. etcd restarts all lease TTLs when its Raft leader
// changes, which would extend deadlines, so the object also measures each deadline itself.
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

  // Requests a permit without queueing. Blocks for at most 5 s, plus 3 s if the store's reply to
  // the transaction that takes the permit is lost. A host that already holds a permit gets that
  // permit again, even if the rollout has been paused, stopped or aborted.
  // Errors: unavailable; resource_exhausted if the store is full; refused if this machine lacks the
  // plan's time zone; unknown_outcome if the host might now hold a permit, so call again.
  Result<RolloutAdmission> try_acquire(const RolloutRequest& request) const;
  // Waits for a permit or a final refusal, even through outages. At the deadline it returns the
  // latest refusal, or an error of try_acquire() if the store is unreachable. If `wait.stop` is
  // triggered, it fails with cancelled. In both cases a transaction in flight gets 3 s more, so a
  // permit may still be returned. While the maintenance window is closed or the host is on hold,
  // the host waits outside the queue, and has no lease.
  Result<RolloutAdmission> acquire(const RolloutRequest& request,
                                   const RolloutWait& wait = {}) const;
  // Frees the permit of host `id` and records a success. Returns false if the host has no permit,
  // or if its request set `machine`; use finish() for such a permit. The call works even when the
  // store is out of space, provided that the plan has no version and the host is not overdue.
  // Each request blocks for at most 5 s. Errors: not_found if the rollout does not exist.
  Result<bool> release(const std::string& id) const;

  // Waits until the store confirms the permit. If the store has lost a permit that was requested
  // with RolloutRequest::machine, this call writes the permit back.
  // Errors: not_held if the permit was revoked (call finish() with `postponed` to clean up);
  // refused if the host has failed and needs `retry`; cancelled; unavailable at the deadline.
  Result<void> confirm(const RolloutPermit& permit, const RolloutWait& wait = {}) const;
  // Like confirm(), but keeps watching the permit, and returns only with an error. Run it on a
  // second thread during the upgrade. It also counts the host as failed once the host is overdue.
  Result<void> keep(const RolloutPermit& permit, const RolloutWait& wait) const;
  // Waits until the store has recorded the result. The call is idempotent, and repeating it after a
  // restore from a backup writes a lost result again.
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
  // Executes an operator's command. After any error but unknown_outcome, the command has had no
  // effect, except that `retire` can be half done.
  // Errors: invalid_argument (see RolloutPlan::check()); refused if the rollout's state forbids the
  // command; mismatch (see RolloutOrder::if_revision).
  Result<void> order(const RolloutOrder& order) const;
  // Records overdue hosts as failed, and frees their permits if the plan has release_overdue.
  // acquire() and try_acquire() do the same, so this is needed only while no host is calling them.
  Result<void> count_overdue() const;
  // Calls `on_event` on this thread for each new event, in order and through outages, until `wait`
  // says to stop. This call also writes to the store: it runs count_overdue() when a host becomes
  // overdue. Without write permission, it only reports that host's failure to `on_event`.
  Result<void> watch(const std::function<void(const RolloutEvent&)>& on_event,
                     const RolloutWait& wait) const;

 private:
  Store* store_;
  std::string name_;
  std::shared_ptr<rollout::SeenTimers> timers_;
};

}  // namespace conclave
