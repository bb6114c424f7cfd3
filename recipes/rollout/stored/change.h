#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "conclave/rollout/stored/entries.h"

namespace conclave::rollout {

// Builds one transaction that changes a rollout, without doing any I/O. The transaction compares
// the keys that it was derived from, so it fails if they have changed. `keys` and `snapshot` must
// outlive this object. The snapshot must have a plan, except for reinstate().
class Change {
 public:
  Change(const Keys& keys, const Snapshot& snapshot, std::int64_t now_ms);

  // Grants a permit and returns it. The caller must have checked that the plan allows the upgrade.
  Holder admit(const RolloutRequest& request, const std::string& token,
               std::vector<std::string> groups = {}, std::vector<std::string> services = {},
               std::string reboot_mode = {});
  // Makes all in-flight transactions that would grant a permit fail.
  void cancel_admissions() { rewrites_tally_ = true; }
  void finish(const Holder& holder, const RolloutResult& result);
  // Counts an overdue host as a failure, and frees its permit if the plan has release_overdue. A
  // late second health check also counts as a failure, but the host can still report the result.
  void settle_overdue(const Holder& holder);
  // Deletes the permit, but keeps its key below Keys::receipts. From the leftover receipt, the host
  // learns that the permit was revoked and not lost.
  void free_permit(const Holder& holder, RolloutHost::State state, const std::string& reason);
  void free_skipped_permit(const Holder& holder) {
    free_permit(holder, RolloutHost::State::skipped, holder.skip_reason);
  }
  // Writes back a permit that the store has lost, and pauses the rollout. The plan's limits are not
  // checked, because the host is already upgrading. If the store has lost the plan too, the plan is
  // written back only if `may_write_plan` is true.
  void reinstate(const SavedPermit& permit, bool may_write_plan = true);
  // Records a host's result although its permit is missing from the store.
  void record_late(const Holder& holder, const RolloutResult& result);
  // Pauses the rollout after a restore from a backup. This needs no write permission for the plan.
  // Does nothing if an operator has started or resumed the rollout after the time `known_approval`.
  void pause_after_restore(std::int64_t known_approval, const std::string& reason);
  // Records the second health check of the snapshot's host. An empty `failure` means it passed.
  void end_recheck(const std::string& failure);
  void waive_recheck() { owes_recheck_ = false; }
  // Replaces the host's successful result with `record`, so that it no longer counts as upgraded.
  void reopen(const Record& record);
  // Starts the permit's deadline, or removes it if `length` is 0. The caller must write `holder`.
  void start_deadline(Holder& holder, std::chrono::milliseconds length);
  // Records that a host has finished now, and restarts the wait between waves (RolloutPlan::soak).
  void start_soak(const RolloutPlan& plan);
  // Starts the timer within which hosts must report their second health check. Returns false if the
  // plan needs no such timer. start_soak() already calls this function.
  bool start_recheck_deadline(const RolloutPlan& plan);

  void write(const Holder& holder);
  void write(const std::string& id, const Record& record);
  void write(const StoredPlan& plan) { put(keys_.plan, plan.encode()); }
  void pass_canary(const std::string& id);
  void announce(RolloutEvent event) { event_ = std::move(event); }
  void put(std::string key, std::string value);
  void erase(std::string key, std::string range_end = "");
  Failures& failures() { return failures_; }
  // Clears the failures and the stop. Later failures count again.
  void forgive();
  void apply_budget(std::int64_t budget, const std::string& latest);

  Txn txn();

 private:
  bool is_current(const Holder& holder) const;
  bool is_canary(const std::string& id) const;
  void count_failure(const Holder& holder, const std::string& why);
  // Returns a stand-in permit, with which a host's second health check is counted as a failure.
  Holder as_permit(const Holder& owed_recheck) const;
  void note_damage(Holder holder, RolloutHost::State state);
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
  // If set, txn() stores (true) or clears (false) that the host needs a second health check.
  std::optional<bool> owes_recheck_{};
  std::optional<RolloutEvent> event_{};
  Txn txn_{};
};

// Returns the failures including overdue hosts that no process has counted in the store yet.
Failures failures_with_overdue(const Keys& keys, const Snapshot& snapshot, std::int64_t now_ms);
// Returns the events to report for hosts that have missed their deadline but are not yet stored as
// failed: a "failure" for each, and a "stop" if these failures stop the rollout.
std::vector<RolloutEvent> events_of_overdue(const Keys& keys, const Snapshot& snapshot,
                                            std::int64_t now_ms);

}  // namespace conclave::rollout
