#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "conclave/rollout/entries.h"

namespace conclave::rollout {

// Makes one transaction from a snapshot. It compares whatever it was made from, so it may arrive
// late: then it changes nothing. Pure. Keys and snapshot must outlive it; all but reinstate() need
// a plan.
class Change {
 public:
  Change(const Keys& keys, const Snapshot& snapshot, std::int64_t now_ms);

  // The caller has found no obstacle. Returns the new holder.
  Holder admit(const RolloutRequest& request, const std::string& token,
               std::vector<std::string> groups = {});
  // Makes sure that no admission which was made from this snapshot takes effect any more.
  void fence() { rewrites_tally_ = true; }
  // The result that the holder reports.
  void finish(const Holder& holder, const RolloutResult& result);
  // Counts a holder that is past its deadline, and frees its permit if the plan says so. A host
  // whose recheck is late is counted too, and may still report it.
  void settle_overdue(const Holder& holder);
  // Leaves the receipt, by which the holder learns that its permit was taken away.
  void free_permit(const Holder& holder, RolloutHost::State state, const std::string& reason);
  // Puts a permit back that the store has lost, even above the limits, since the host is at work.
  // It pauses the rollout. A missing plan comes back too, if the host's role `may_write_plan`.
  void reinstate(const SavedPermit& permit, bool may_write_plan = true);
  // Records the result of a permit that the store does not show.
  void record_late(const Holder& holder, const RolloutResult& result);
  // Pauses the rollout until `resume`, because the store has gone back. It needs no right to write
  // the plan. It does nothing if an operator has started or resumed the plan since
  // `known_approval`.
  void pause_after_restore(std::int64_t known_approval, const std::string& reason);
  // Ends the recheck that the snapshot's host owes. `failure` is empty if the host has passed.
  void end_recheck(const std::string& failure);
  void waive_recheck() { owes_recheck_ = false; }
  // Makes the snapshot's host, which is done, due again. `record` is its new record.
  void reopen(const Record& record);
  // Begins the holder's deadline, or removes it if `length` is 0. The caller writes the holder.
  void start_deadline(Holder& holder, std::chrono::milliseconds length);
  // Notes that a host has ended now, and begins the soak that `plan` asks for.
  void start_soak(const RolloutPlan& plan);
  // Begins the time within which the wave's hosts have to report their rechecks. Returns whether
  // the plan limits that time. start_soak() calls it.
  bool start_recheck_deadline(const RolloutPlan& plan);

  void write(const Holder& holder);
  void write(const std::string& id, const Record& record);
  void write(const StoredPlan& plan) { put(keys_.plan, plan.encode()); }
  void pass_canary(const std::string& id);
  void announce(RolloutEvent event) { event_ = std::move(event); }
  void put(std::string key, std::string value);
  void erase(std::string key, std::string range_end = "");
  Failures& failures() { return failures_; }
  // Stops the rollout if the failures have reached `budget`.
  void apply_budget(std::int64_t budget, const std::string& latest);

  Txn txn();

 private:
  bool is_current(const Holder& holder) const;
  bool is_canary(const std::string& id) const;
  void count_failure(const Holder& holder, const std::string& why);
  void count_recheck_failure(const std::string& id, const std::string& why);
  void count_begun(Holder& holder);
  void record(const Holder& holder, RolloutHost::State state, const std::string& reason);

  const Keys& keys_;
  const Snapshot& snapshot_;
  std::int64_t now_ms_;
  std::int64_t round_;
  Tally tally_;
  Failures failures_;
  bool rewrites_tally_ = false;
  bool admits_ = false;
  std::optional<bool> owes_recheck_{};  // for the snapshot's host; nullopt: unchanged
  std::optional<RolloutEvent> event_{};
  Txn txn_{};
};

// The failures as they will be once somebody has counted the holders that are late.
Failures failures_with_overdue(const Keys& keys, const Snapshot& snapshot, std::int64_t now_ms);
// The events "failure" and "stop" that counting them will cause.
std::vector<RolloutEvent> events_of_overdue(const Keys& keys, const Snapshot& snapshot,
                                            std::int64_t now_ms);

}  // namespace conclave::rollout
