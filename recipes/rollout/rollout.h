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
  // Both run on the waiting thread and must not throw. `on_refusal` is called whenever the reason
  // for the wait changes. `on_note` gets messages for display, such as news of an outage.
  std::function<void(const RolloutRefusal&)> on_refusal{};
  std::function<void(const std::string&)> on_note{};
};

// The result of a host's second health check, after the soak. See RolloutRequest::rechecks.
struct RolloutRecheck {
  std::int64_t ticket = 0;  // Copy this from RolloutAdmission::recheck.
  std::string failure{};    // Why the check failed. Empty if it passed.
};

struct RolloutRequest {
  std::string id{};    // The host's name. It must be the same in every request.
  std::string zone{};  // The zone whose limit the host counts against. Empty means no zone.
  // Pins the permit to one machine. Use a text that is unique to the machine and survives a reboot.
  // While the permit is held, other machines with the same id are refused. Once the host is done,
  // another machine with its id counts as a new installation and has to upgrade. If this is empty,
  // any caller that names the id holds the permit and may release() it.
  std::string machine{};
  bool standing_only = false;
  // The TTL of the host's lease in the queue. If a waiting host dies, it delays others this long.
  std::chrono::seconds ttl{10};
  // The host part of the addresses that this machine's instances have registered, as in "10.0.0.7".
  // RolloutPlan::keep_up needs it. The caller drains the instances itself; see decide_host().
  std::string drain_host{};
  // Under RolloutPlan::recheck, the next wave stays closed until each finished host with a
  // `machine` has checked its health again. Set `rechecks` to make acquire() wait for the end of
  // the wave and its soak, and return a ticket in RolloutAdmission::recheck. Then check the host,
  // and call acquire() again with the result in `rechecked`.
  bool rechecks = false;
  bool rechecks_only = false;  // A host that has to upgrade again is refused as `done`.
  std::optional<RolloutRecheck> rechecked{};
  // Set this if you ask on behalf of other machines. Windows in the time zone "local" then use
  // RolloutTerms::local_zone, if the plan has one.
  bool use_plan_zone = false;
  std::string address{};  // Displayed beside the id, and at most 256 bytes long.
  // Other addresses and names of the machine that `drain_host` names.
  std::vector<std::string> drain_aliases{};
};

// A host's right to upgrade. This is a plain value: destroying it does not release the permit.
struct RolloutPermit {
  std::string id{};
  std::string version{};  // The version to install. Empty under a standing plan.
  std::int64_t deadline_ms = 0;
  bool resumed = false;  // True if this id already held the permit before the request.
  // Everything that keep() and finish() need. Write it to disk to continue after a reboot.
  std::string saved{};

  // Rebuilds a permit from its `saved` text. Errors: corrupt.
  static Result<RolloutPermit> restore(const std::string& saved);
  // Whether a maintenance window is open at this Unix time, by the plan as it was at admission.
  bool is_in_window(std::int64_t time_ms) const;
  // Whether this permit is for the same start of a version as `earlier`, and is not a later
  // attempt. If so, and `earlier` ended in success, a restore from a backup has lost that result.
  // In that case skip the work, and finish() this permit as a success.
  bool repeats(const RolloutPermit& earlier) const;
};

// The answer to a request: either a permit, or the reason why the host got none.
struct RolloutAdmission {
  std::optional<RolloutPermit> permit{};
  RolloutRefusal refusal{};  // Meaningful only if there is no permit.
  std::int64_t recheck = 0;  // If not 0, the ticket for a recheck that the host must do now.
  // True if the store records this id as done by a different RolloutRequest::machine. If a permit
  // was granted all the same, the asking machine counts as a new installation.
  bool done_as_other_machine = false;
  bool is_due = false;  // The host has to upgrade, but RolloutRequest::rechecks_only was set.
};

struct RolloutResult {
  enum class Kind : std::uint8_t {
    success,
    postponed,  // The host has changed nothing, and will ask again later.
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
  std::int64_t revision = 0;  // The same value as RolloutState::revision.
  bool stopped = false;       // True if failures have stopped the rollout.
  bool inherited = false;     // The value of RolloutOrder::inherited when this version started.
  // The time zone of the machine that started the plan or last set its windows. Empty if unknown.
  std::string local_zone{};
};

// An operator's command to a rollout. Pass it to Rollout::order().
struct RolloutOrder {
  enum class Kind : std::uint8_t {
    // Creates the rollout, or begins a new version. A new version has no results or failures, but
    // permits, holds and a pause remain. Starting the same plan again only lifts an abort. All
    // settings come from the new plan, including the windows and blackouts.
    start,
    set,      // Replaces the plan. The version and the canaries must not change.
    pause,    // Admits no host until `resume`.
    resume,   // Only ends a pause, including the automatic pause after a restore.
    forgive,  // Only clears the failures, the stop that they caused, and the hosts' warnings.
    hold,     // Keeps the host out of this and all later versions, until `unhold`.
    unhold,
    skip,     // Frees the host's permit, and excuses the host from this version or its recheck.
    retry,    // Lets a host run again that has failed, is overdue, was skipped or is done.
    release,  // Frees the host's permit. The host cannot run again until `retry`.
    abort,    // Admits no more hosts, and gives the waiting hosts a final refusal.
    erase,    // Deletes the rollout. While a host holds a permit, this needs `force`.
    // Removes a host that is gone for good: frees its permit, lifts its hold, and skips it in this
    // version. Then ends the drains that `conclave rollout run` made for the host, which needs
    // rights to the registry and the elections. An error may leave this half done, so repeat it.
    retire,
  };
  Kind kind = Kind::pause;
  std::string host{};    // The target of `hold`, `unhold`, `skip`, `retry`, `release` and `retire`.
  std::string reason{};  // One line of text, which status() shows.
  RolloutPlan plan{};    // The new plan, for `start` and `set`.
  // Lets `erase` delete a rollout whose permits are held. For `set` and an inherited `start`, it
  // matters if a wiped store has lost the list of hosts and the new plan has none. The rollout then
  // drops the list and admits every host. Without `force`, it keeps waiting for the list.
  bool force = false;
  // If not 0, the order fails with Errc::mismatch unless RolloutState::revision has this value.
  std::int64_t if_revision = 0;
  // For `start`: true if the plan took over settings from the previous version. Conclave only
  // stores this flag, so that `conclave rollout start` can recognize a repeated command line.
  bool inherited = false;
  // For `start` and `set`: the time zone to store with the plan. Empty means this machine's zone,
  // except that a `set` which changes neither windows nor blackouts keeps the stored zone.
  std::string local_zone{};
};

// Upgrades or reboots a fleet a few hosts at a time, following a plan that is kept in the store.
//
// Caveats: a permit has no lease. It is held until finish(), release(), an operator or the plan's
// release_overdue frees it. Stopping a rollout does not interrupt running upgrades. Each host
// judges windows by its own clock. Two processes with the same id and machine get the same permit,
// so run only one. Without keep(), an upgrading host does not learn that its permit was revoked.
//
// A backup may lack a failure or a pause. So the rollout pauses until `resume` if a host notices a
// restore, or if the cluster's id has changed since the plan was started or last resumed. A restore
// of etcd may keep the cluster's id, and then goes unnoticed unless a host is waiting or upgrading.
// Pause the rollout yourself after such a restore.
//
// Guarantees: no host is admitted beyond the limits or its wave, or despite a pause, a hold or a
// stop after failures. A host that is done is not admitted for that version again. Only hosts that
// ask are admitted. A host's requests do not grow with the number of waiting or finished hosts.
//
// Every call can fail with the store's errors, with corrupt if the stored plan is unreadable, and
// with invalid_argument if a name, id or zone is empty, too long or has control characters. With
// authentication, an operator needs to read and write the prefix "+rollout/<name>/". A host reads
// that prefix and the services of `keep_up`, but writes only some keys; see docs/security.md.
//
// Threads: any threads may call at once, except the client's own. No session is needed. Use one
// object to follow a rollout: etcd restarts the store's timers whenever its Raft leader changes, so
// the object remembers for how long it has seen each deadline running.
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

  const std::string& name() const { return name_; }

  // Asks for a permit without queueing. Blocks for at most 5 s, or 8 s if the reply to an admission
  // is lost. An id that holds a permit gets it again, even after a pause, a stop or an abort.
  // Errors: unavailable; resource_exhausted if the store is full; refused if this machine lacks the
  // plan's time zone; unknown_outcome if the id may now hold a permit, so ask again.
  Result<RolloutAdmission> try_acquire(const RolloutRequest& request) const;
  // Waits for a permit or a final refusal, even through outages. At the deadline it returns the
  // latest refusal, or an error of try_acquire() if the store is silent. A stop request gives
  // cancelled. In both cases an admission in flight gets 3 s more, so a permit may still be
  // returned. The host has no lease while its window is closed or an operator holds it.
  Result<RolloutAdmission> acquire(const RolloutRequest& request,
                                   const RolloutWait& wait = {}) const;
  // Frees the permit of `id` and records a success. Returns false if `id` has no permit, or a
  // pinned one. This works in a full store if the plan is standing and the host is not overdue.
  // Each request blocks for at most 5 s. Errors: not_found if the rollout does not exist.
  Result<bool> release(const std::string& id) const;

  // Waits until the store shows the permit, and writes a pinned permit back if the store lost it.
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
  // Carries out an order. After any error but unknown_outcome, nothing has changed. Errors:
  // invalid_argument (see RolloutPlan::check()); refused if the state forbids the order; mismatch.
  Result<void> order(const RolloutOrder& order) const;
  // Counts overdue hosts as failed, and frees their permits if the plan has release_overdue. Hosts
  // that ask for a permit do the same, so this call is needed only while no host is asking.
  Result<void> count_overdue() const;
  // Calls `on_event` on this thread for each new event, in order and through outages, until `wait`
  // says to stop. Also counts overdue hosts as failed, or only reports them if it lacks the right.
  Result<void> watch(const std::function<void(const RolloutEvent&)>& on_event,
                     const RolloutWait& wait) const;

 private:
  Store* store_;
  std::string name_;
  std::shared_ptr<rollout::SeenTimers> timers_;
};

}  // namespace conclave
