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

// When a blocking call of a Rollout gives up, and whom it tells meanwhile.
struct RolloutWait {
  std::stop_token stop{};
  std::optional<Instant> deadline{};
  // Called on the waiting thread; they must not throw. The first whenever the reason for the wait
  // changes; the second with a line for people, such as that the store is away, or back.
  std::function<void(const RolloutRefusal&)> on_refusal{};
  std::function<void(const std::string&)> on_note{};
};

// The result of a host's second check; see RolloutRequest::rechecks.
struct RolloutRecheck {
  std::int64_t ticket = 0;  // from RolloutAdmission::recheck
  std::string failure{};    // why the check has failed; empty: it has passed
};

struct RolloutRequest {
  std::string id{};    // the host's name, the same in every request
  std::string zone{};  // counts towards the limit for each zone; empty: towards none
  // Pins the permit: a text that only this machine has, also after a reboot. Others with the same
  // id are refused while it is held. Once the host is done, another machine with its id counts as
  // a new installation, and is due. Empty: whoever names the id has the permit, and may release()
  // it.
  std::string machine{};
  bool standing_only = false;
  // While it waits in the queue, the host has a lease; if it dies, it delays others for this long.
  std::chrono::seconds ttl{10};
  // The host in the addresses of this machine's instances in the registry, such as "10.0.0.7".
  // RolloutPlan::keep_up needs it. The caller drains the instances itself; see decide_host().
  std::string drain_host{};
  // Under RolloutPlan::recheck, a pinned host that is done has to ask again, or the next wave stays
  // closed. With `rechecks`, acquire() waits until the host's wave has ended and soaked, and then
  // returns a ticket in RolloutAdmission::recheck. Check the host, and ask again with `rechecked`.
  bool rechecks = false;
  bool rechecks_only = false;  // a host that is due again is refused as `done`, not admitted
  std::optional<RolloutRecheck> rechecked{};
  // For a caller that asks on behalf of other machines. Windows in the zone "local" then go by
  // RolloutTerms::local_zone, if the plan has one.
  bool use_plan_zone = false;
  std::string address{};  // only shown, beside the id; at most 256 bytes
  // Further addresses and names of the machine of `drain_host`.
  std::vector<std::string> drain_aliases{};
};

// A durable permit: a plain value, whose destruction releases nothing.
struct RolloutPermit {
  std::string id{};
  std::string version{};  // that was admitted; empty: the plan is standing
  std::int64_t deadline_ms = 0;
  bool resumed = false;  // the id had it before this request
  // All that keep() and finish() need. Write it to disk to go on after a reboot.
  std::string saved{};

  // Errors: corrupt.
  static Result<RolloutPermit> restore(const std::string& saved);
  // Whether a window of the plan, as it was at the admission, is open at this time since 1970.
  bool is_in_window(std::int64_t time_ms) const;
  // Whether both are for the same start of a version, and this one is no later attempt. If the
  // earlier one ended in success, the store was restored and has forgotten that: finish() this one
  // as a success, and do no work.
  bool repeats(const RolloutPermit& earlier) const;
};

// A permit, or why there is none.
struct RolloutAdmission {
  std::optional<RolloutPermit> permit{};
  RolloutRefusal refusal{};  // if there is no permit
  std::int64_t recheck = 0;  // not 0: the host is done, and its recheck is due now
  // The store has this id as done by a request with another `machine`. With a permit, this one
  // counts as a new installation.
  bool done_as_other_machine = false;
  bool is_due = false;  // only RolloutRequest::rechecks_only has kept the host from asking
};

struct RolloutResult {
  enum class Kind : std::uint8_t {
    success,
    postponed,  // "not now": the host has done nothing, and will ask again
    failure,
    broken,  // a failure in mid-work: the host keeps its permit until an operator decides
  };
  Kind kind = Kind::success;
  std::string reason{};
  // For a success: what an operator should know all the same. Rollout::status() shows it until the
  // host's next success, the next version, or `forgive`.
  std::string warning{};

  friend bool operator==(const RolloutResult&, const RolloutResult&) = default;
};

// The plan as the store has it.
struct RolloutTerms {
  RolloutPlan plan{};
  std::int64_t revision = 0;  // as RolloutState::revision
  bool stopped = false;       // by failures
  bool inherited = false;     // as RolloutOrder::inherited, at the start of this version
  // The time zone of the machine that started the plan or last set its windows. Empty: unknown.
  std::string local_zone{};
};

// An operator's action.
struct RolloutOrder {
  enum class Kind : std::uint8_t {
    // Makes the rollout, or begins another version, which starts without results and failures;
    // permits, holds and a pause stay. The same plan again changes nothing, but lifts an abort.
    // Windows and blackouts are those of the new plan, like all its terms.
    start,
    set,      // replaces the plan; its version and its canaries must stay
    pause,    // admits nobody until `resume`
    resume,   // ends the pause, also that after a restore, and nothing else
    forgive,  // clears the failures, their stop and the hosts' warnings, and nothing else
    hold,     // does not admit the host, in any version, until `unhold`
    unhold,
    skip,     // the host does without this version, or without its recheck; frees its permit
    retry,    // a host that has failed, is overdue, was skipped or is done may run again
    release,  // frees the host's permit; the host waits for `retry`
    abort,    // admits nobody any more, and sends the waiting hosts away
    erase,    // removes the rollout; refused while a host has a permit, unless `force`
    // The host is gone for good. It loses its permit and its hold, and a version skips it. Then the
    // drains of `conclave rollout run` end, which needs rights to the registry and the elections.
    // After an error a part may be done, so repeat the order.
    retire,
  };
  Kind kind = Kind::pause;
  std::string host{};    // for hold, unhold, skip, retry, release, retire
  std::string reason{};  // shown by status(); one line
  RolloutPlan plan{};    // for start, set
  // For erase, see above. It also matters to set and to an inherited start, if a wiped store has
  // lost the list of hosts and the new plan names none. The rollout then goes on waiting for its
  // list. With `force`, it drops the list and admits every host.
  bool force = false;
  // Not 0: Errc::mismatch unless this is still RolloutState::revision.
  std::int64_t if_revision = 0;
  // For start: the plan has terms of the former version that the operator has not named again. It
  // is only recorded, so that `conclave rollout start` can tell a repeated command line.
  bool inherited = false;
  // For start and set: the time zone to record. Empty: this machine's, but a `set` that leaves
  // windows and blackouts as they are keeps the recorded one.
  std::string local_zone{};
};

// Takes a fleet through an upgrade, or through its reboots, by a plan that the store has.
//
// Caveats. A permit has no lease: it is held until finish() or release(), an operator, or the
// plan's release_overdue frees it. No stop interrupts a host that is at work. Windows go by each
// host's own clock. Two processes with the same id and machine get the same permit: let only one
// run. Unless keep() runs beside the work, a host does not learn that its permit was taken away.
//
// A backup may predate a failure or a pause. So a plan is paused until `resume` if it is found in
// another cluster than the one in which it was started or last resumed, or if a host sees the store
// go back. A restore that keeps the cluster's id, as etcd's may, goes unnoticed if no host is
// waiting or at work: pause the rollout yourself then.
//
// Promises: at no revision does an admission exceed the limits or the wave, or pass a pause, a
// failure stop or a hold; a host that is done with a version is not admitted for it again. Only a
// host that is asking is admitted. Its requests do not grow with the hosts that wait or are done.
//
// Errors of all calls: invalid_argument: a name, id or zone that is empty, too long or has control
// characters; corrupt: the stored plan cannot be read; those of the store. With authentication,
// an operator needs to read and write the keys that begin with "+rollout/<name>/". A host needs to
// read them, and the services of `keep_up`, but writes only some; docs/security.md has its role.
//
// Threads: any, and several at once, but not the client's own. The object needs no session. It
// only remembers since when it has seen each deadline run, so use one object to follow a rollout:
// on etcd, a change of the Raft leader starts the store's own timers again.
//
// Lifetime: the store, which may be a Client, must outlive it.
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

  // Asks once, on the store's present state, and blocks for 5 s at most (8 s if the answer to an
  // admission is lost). An id that has the permit gets it again, under any stop. Errors:
  // unavailable; resource_exhausted: the store is full; unknown_outcome: the id may hold a permit,
  // so ask again; refused: this machine lacks the plan's time zone.
  Result<RolloutAdmission> try_acquire(const RolloutRequest& request) const;
  // Waits, through outages too, for a permit or a final refusal. At the deadline it returns the
  // latest refusal, or an error of try_acquire() if the store does not answer; after a stop
  // request, cancelled. An admission that is under way then is awaited for 3 s, so a permit may
  // still be returned. While the window is closed or the host is held, it has no lease.
  Result<RolloutAdmission> acquire(const RolloutRequest& request,
                                   const RolloutWait& wait = {}) const;
  // Frees the permit of `id` as a success, unless it is pinned. False: there was none to free. It
  // works in a full store if the plan is standing and the host is not overdue. Blocks for 5 s at
  // most for each request. Errors: not_found: there is no such rollout.
  Result<bool> release(const std::string& id) const;

  // Waits until the store shows the permit, and puts a pinned one back if the store has lost it.
  // Errors: not_held: it was taken away; call finish() with `postponed` to tidy up; refused: the
  // host has failed, and waits for `retry`; cancelled; unavailable: the deadline has passed.
  Result<void> confirm(const RolloutPermit& permit, const RolloutWait& wait = {}) const;
  // Does the same over and over, for a thread beside the work, and counts the host as failed when
  // it is overdue. It returns only with an error of confirm().
  Result<void> keep(const RolloutPermit& permit, const RolloutWait& wait) const;
  // Waits until the store has the result. It may be repeated, and then tells a store that was
  // restored from a backup what it has forgotten. Errors: not_held: the permit was taken away (a
  // success is recorded all the same); mismatch: the store has gone back to an earlier version;
  // cancelled; unavailable.
  Result<void> finish(const RolloutPermit& permit, const RolloutResult& result,
                      const RolloutWait& wait = {}) const;

  // For operators. Each request waits 5 s at most. Errors: not_found: no such rollout or host.
  //
  // The names of all rollouts. It costs two reads for each.
  static Result<std::vector<std::string>> names(Store& store);
  Result<RolloutState> status() const;
  // Unlike status(), it does not read the hosts that wait or are done.
  Result<RolloutTerms> terms() const;
  // After an error nothing has changed, except that after unknown_outcome it may have. Errors:
  // invalid_argument: see RolloutPlan::check(); refused: it does not fit the state; mismatch.
  Result<void> order(const RolloutOrder& order) const;
  // Counts the overdue hosts as failed, and frees their permits if the plan says so. Hosts that
  // ask do that, too; this is for the time when none does.
  Result<void> count_overdue() const;
  // Calls `on_event` on this thread for each event from now on, in order, through outages, until
  // `wait` ends it. It counts overdue hosts; without the right to, it only reports their failures.
  Result<void> watch(const std::function<void(const RolloutEvent&)>& on_event,
                     const RolloutWait& wait) const;

 private:
  Store* store_;
  std::string name_;
  std::shared_ptr<rollout::SeenTimers> timers_;
};

}  // namespace conclave
