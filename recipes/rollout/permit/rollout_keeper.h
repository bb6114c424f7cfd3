#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <variant>

#include "conclave/base/text/last_output.h"
#include "conclave/machine/store_timer.h"
#include "conclave/rollout/stored/entries.h"
#include "conclave/semaphore/permit_keeper.h"

namespace conclave::rollout {

// Maintains a rollout's permit in the store, counts the host as failed once it is overdue, and
// records its result. The errors are those of Rollout::confirm(), keep() and finish().
//
// Invariants:
// - The keeper takes a stored permit for its own only if the token is the same.
// - It writes a lost permit back only if the permit is pinned to this machine, nobody has revoked
//   it, and the host has had no later permit. So an old state file admits nobody.
class RolloutKeeper final : public semaphore::PermitKeeper {
 public:
  // `result` is the upgrade's outcome, and is used only if `goal` is to record it. Set
  // `was_recorded` if the store has already acknowledged this result once.
  RolloutKeeper(const std::string& rollout, SavedPermit permit, Goal goal,
                const RolloutResult& result = {}, bool was_recorded = false)
      : PermitKeeper(goal),
        keys_(rollout),
        permit_(std::move(permit)),
        result_{result.kind, result.reason.substr(0, kReasonMax),
                result.warning.substr(0, kReasonMax), last_of_output(result.output)},
        has_gone_back_(was_recorded) {}

  // Call the next four functions only after this state machine has ended.
  const std::optional<StoredPlan>& plan() const { return snapshot_.plan; }
  // Returns why the host should not begin its upgrade, or "" if it can begin. The possible reasons
  // are too many failures, a pause, or an operator's hold on the host. Valid only after `confirm`.
  std::string stop() const;
  // Whether the host has neither a permit nor a failure that awaits an operator's `retry`. Valid
  // only after `record`.
  bool is_host_cleared() const;
  // Whether the keeper has given up the permit because a later version has started.
  bool has_yielded() const { return has_yielded_; }

  // Makes a host whose upgrade has failed give up its permit once a later version starts. Set
  // `is_checking` to do the same for a host that has upgraded but stays unhealthy; see
  // should_yield() for how long an unhealthy host waits. Call this before start().
  void yield_to_later_version(bool is_checking) {
    yields_ = true;
    is_checking_ = is_checking;
  }

 private:
  static constexpr std::size_t kReasonMax = 1024;

  Txn read_request() const override;
  Result<Evidence> take_snapshot(machine::Clocks clocks, const TxnResult& response) override;
  void on_held(machine::Clocks clocks) override;
  bool conclude(machine::Clocks clocks) override;
  void reinstate(machine::Clocks clocks) override;
  void on_updated(std::int64_t /*revision*/) override { has_gone_back_ = false; }
  std::string why_revoked() const override;

  bool should_yield(std::int64_t now_ms) const;
  bool is_held_elsewhere() const;
  bool has_later_admission() const;
  bool is_outdated() const;
  bool lacks_result() const;
  bool free_earlier_permit(machine::Clocks clocks);

  Keys keys_;
  SavedPermit permit_;
  RolloutResult result_;
  // True if the store's revision has decreased, or if our result was stored before. If we then find
  // our permit in the store, the store was restored from a backup, and we must pause the rollout.
  bool has_gone_back_;
  bool yields_ = false;
  bool is_checking_ = false;
  bool has_yielded_ = false;
  Snapshot snapshot_{};
};

// Returns the status message for a notification from RolloutKeeper or AcquireMachine, or "".
template <class Fact>
std::string note_of(const Fact& event) {
  return std::visit(
      []<class One>(const One& one) -> std::string {
        if constexpr (std::is_same_v<One, machine::Outage>) {
          return "waiting for the cluster: " + one.error.message;
        }
        if (std::is_same_v<One, machine::OutageOver>) return "the cluster is reachable again";
        const bool is_back = std::is_same_v<One, RolloutKeeper::Reinstated>;
        return is_back ? "the store had lost the permit, and has it again" : "";
      },
      event);
}

}  // namespace conclave::rollout
