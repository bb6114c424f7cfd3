#include "conclave/rollout/permit/rollout_keeper.h"

#include <algorithm>

#include "conclave/base/check.h"
#include "conclave/rollout/rules/obstacles.h"
#include "conclave/rollout/stored/change.h"

namespace conclave::rollout {

Txn RolloutKeeper::read_request() const {
  Txn txn = Snapshot::request(keys_, permit_.holder.id, permit_.holder.token);
  if (goal() == Goal::confirm) {
    txn.success.emplace_back(Get{.key = keys_.restored});
    txn.success.emplace_back(Get{.key = Keys::of(keys_.holds, permit_.holder.id)});
  }
  return txn;
}

std::string RolloutKeeper::stop() const {
  if (!snapshot_.plan) return "";
  const std::vector<RolloutRefusal> found = stops(snapshot_);
  return found.empty() ? "" : found.front().text;
}

// If this keeper wrote the result, the snapshot predates that write.
bool RolloutKeeper::is_host_cleared() const {
  const Holder* own = snapshot_.own();
  if (own == nullptr) return snapshot_.record.state != RolloutHost::State::failed;
  return own->token == permit_.holder.token && result_.kind == RolloutResult::Kind::postponed;
}

Result<RolloutKeeper::Evidence> RolloutKeeper::take_snapshot(machine::Clocks clocks,
                                                             const TxnResult& response) {
  Result<Snapshot> snapshot =
      Snapshot::read(keys_, permit_.holder.id, response, timers_, clocks.now, clocks.cluster_id);
  if (!snapshot) return snapshot.error();
  has_gone_back_ = has_gone_back_ || snapshot->revision < snapshot_.revision;
  snapshot_ = *std::move(snapshot);
  const Holder* own = snapshot_.own();
  const bool is_pinned = !permit_.holder.machine.empty();
  return Evidence{.held = own != nullptr && own->token == permit_.holder.token && snapshot_.plan,
                  .receipt = snapshot_.receipt,
                  .superseded = !is_pinned || is_held_elsewhere() || is_outdated()};
}

bool RolloutKeeper::is_held_elsewhere() const {
  const Holder* other = snapshot_.own();
  return other != nullptr && (other->machine != permit_.holder.machine || !snapshot_.plan);
}

// Whether this host has received a newer permit than ours. Normally the permits' serial numbers
// decide. A permit from release 0.2.0 has no serial number, so its grant time in ms is used. The
// two are comparable, because a serial number is at least the time in ms at which it was issued.
bool RolloutKeeper::has_later_admission() const {
  const Holder& holder = permit_.holder;
  if (holder.serial != 0) return snapshot_.latest_serial > holder.serial;
  const Holder* other = snapshot_.own();
  return snapshot_.latest_serial > holder.since_ms || snapshot_.round() > holder.round ||
         (other != nullptr && other->since_ms > holder.since_ms);
}

// Given that our permit is missing from the store, returns true if the permit has ended or the
// rollout was deleted. Returns false if the store seems to have lost the permit in a restore.
bool RolloutKeeper::is_outdated() const {
  const Holder& holder = permit_.holder;
  if (has_later_admission() || snapshot_.deleted_round >= holder.round) return true;
  if (holder.serial != 0) return snapshot_.latest_serial == holder.serial;
  return snapshot_.round() == holder.round && snapshot_.record.attempts >= holder.attempt;
}

// Whether to give up the permit because a newer version has started. A host whose upgrade has
// failed gives up the permit at once. An upgraded host that is not healthy yet might only be slow,
// and freeing its permit would let a second host go down. So the unhealthy host keeps the permit
// until its deadline, or for an hour if there is no deadline. Exception: the last canary that the
// new version is waiting for gives up the permit at once.
bool RolloutKeeper::should_yield(std::int64_t now_ms) const {
  constexpr std::int64_t kTimeWithoutDeadlineMs = 3'600'000;
  const Holder& own = *snapshot_.own();
  const StoredPlan& plan = snapshot_.plan.value();
  if (!yields_ || plan.round <= own.round || plan.aborted || plan.terms.is_standing()) return false;
  if (!own.failure.empty()) return true;
  if (!is_checking_ || goal() != Goal::keep) return false;
  return own.overdue || canaries_due(snapshot_) == std::vector{own.id} ||
         (own.deadline_ms == 0 && now_ms - own.since_ms >= kTimeWithoutDeadlineMs);
}

void RolloutKeeper::on_held(machine::Clocks clocks) {
  CONCLAVE_CHECK(snapshot_.own() != nullptr && snapshot_.own()->token == permit_.holder.token,
                 "a keeper takes another permit for its own");
  const Holder& own = *snapshot_.own();
  Change change(keys_, snapshot_, clocks.wall_ms);
  if (has_gone_back_) {
    change.pause_after_restore(std::max(permit_.plan.approval(), own.approval),
                               own.id + " has seen the store go back");
    return send(clocks.now, Request::update, change.txn());
  }
  permit_.holder = own;
  if (snapshot_.round() == own.round) permit_.plan = snapshot_.plan.value();
  // If the host has missed its deadline, store that failure before the host's own result, because
  // status() might already have shown the failure to an operator.
  if (own.is_late(clocks.wall_ms) && !own.is_counted()) {
    change.settle_overdue(own);
    return send(clocks.now, Request::update, change.txn());
  }
  if (should_yield(clocks.wall_ms)) {
    has_yielded_ = true;
    change.free_permit(own, RolloutHost::State::due, "");
    change.announce({"postponed", own.id, own.version, "a later version has started"});
    return send(clocks.now, Request::update, change.txn());
  }
  if (goal() == Goal::keep) {
    return wait(clocks.now, Keys::of(keys_.holders, own.id), snapshot_.revision);
  }
  if (goal() == Goal::confirm) {
    if (own.failure.empty()) return end({});
    return end(Error{Errc::refused, own.id + " has failed (" + own.failure +
                                        "), and waits for an operator's retry"});
  }
  if (result_.kind == RolloutResult::Kind::broken && !own.failure.empty()) return end({});
  change.finish(own, result_);
  send(clocks.now, Request::result, change.txn());
}

// Whether the result still has to be written, for example because a restore has lost it.
bool RolloutKeeper::lacks_result() const {
  const Holder& holder = permit_.holder;
  if (holder.version.empty() || snapshot_.round() != holder.round) return false;
  if (snapshot_.record.state == RolloutHost::State::done || is_held_elsewhere()) return false;
  // Write nothing if the host has received a newer permit, or if our permit has already ended. If
  // the permit's marker key (`receipt`) still exists, the host has not reported its result yet, so
  // only a newer permit prevents the write.
  const bool is_pinned = !holder.machine.empty();
  if (is_pinned && (snapshot_.receipt ? has_later_admission() : is_outdated())) return false;
  if (result_.kind == RolloutResult::Kind::success) return true;
  return result_.kind == RolloutResult::Kind::failure && snapshot_.record.attempts < holder.attempt;
}

bool RolloutKeeper::conclude(machine::Clocks clocks) {
  // An operator has skipped this host. Acknowledge the skip now, but free the permit only when the
  // script has ended.
  const Holder* own = snapshot_.own();
  const bool is_skipped = own != nullptr && snapshot_.plan &&
                          own->token == permit_.holder.token + std::string(Holder::kSkippedSuffix);
  if (is_skipped && (goal() == Goal::record || !own->stopping)) {
    Holder stopping = *own;
    stopping.stopping = true;
    Change change(keys_, snapshot_, clocks.wall_ms);
    goal() == Goal::record ? change.free_skipped_permit(*own) : change.write(stopping);
    send(clocks.now, Request::update, change.txn());
    return true;
  }
  // Our permit is not in the store. Return false if the host is still upgrading or has failed
  // midway. The caller then writes the permit back, or reports that the permit was revoked.
  if (goal() != Goal::record || result_.kind == RolloutResult::Kind::broken) return false;
  const Holder& holder = permit_.holder;
  const bool lacks = lacks_result();
  if (lacks && free_earlier_permit(clocks)) return true;
  if (lacks || snapshot_.receipt) {
    Change change(keys_, snapshot_, clocks.wall_ms);
    if (lacks) change.record_late(holder, result_);
    change.erase(keys_.receipt(holder.id, holder.token));
    send(clocks.now, Request::result, change.txn());
  } else if (snapshot_.plan && snapshot_.round() < holder.round && !holder.version.empty() &&
             snapshot_.plan->terms.version != holder.version) {
    end(Error{Errc::mismatch, "the store has gone back to a plan of " + keys_.name +
                                  " from before " + holder.version + ", for which " + holder.id +
                                  " was admitted: start the version to go on with"});
  } else {
    end({});
  }
  return true;
}

void RolloutKeeper::reinstate(machine::Clocks clocks) {
  CONCLAVE_CHECK(!permit_.holder.machine.empty() && !snapshot_.receipt && !has_later_admission(),
                 "a permit that has ended is written back");
  if (free_earlier_permit(clocks)) return;
  // The store has lost the plan, and this host lacks permission to write it back. A permit is
  // useless without a plan, so wait until the plan exists again.
  if (was_denied() && !snapshot_.plan) return wait(clocks.now, keys_.plan, snapshot_.revision);
  Change change(keys_, snapshot_, clocks.wall_ms);
  change.reinstate(permit_, /*may_write_plan=*/!was_denied());
  has_gone_back_ = false;
  send(clocks.now, Request::reinstatement, change.txn());
}

// Frees an older permit of this host that a restore has brought back. Returns false if none exists.
bool RolloutKeeper::free_earlier_permit(machine::Clocks clocks) {
  const Holder* earlier = snapshot_.own();
  if (earlier == nullptr) return false;
  Change change(keys_, snapshot_, clocks.wall_ms);
  change.finish(*earlier, {RolloutResult::Kind::postponed, "an earlier permit"});
  send(clocks.now, Request::update, change.txn());
  return true;
}

std::string RolloutKeeper::why_revoked() const {
  const std::string permit = "the permit of " + permit_.holder.id + " in " + keys_.name;
  if (has_yielded_) return permit + " is released, because a later version has started";
  if (!snapshot_.receipt && !permit_.holder.machine.empty() && is_outdated()) {
    return permit + " has ended already: the host's state file is older than the store";
  }
  return permit + " was taken away, by an operator or at its deadline";
}

}  // namespace conclave::rollout
