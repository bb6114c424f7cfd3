#pragma once

#include <cstddef>
#include <string>
#include <type_traits>
#include <utility>
#include <variant>

#include "conclave/rollout/entries.h"
#include "conclave/semaphore/permit_keeper.h"

namespace conclave::rollout {

// Keeps a permit of a rollout, counts it as failed when it is overdue, and records its result. The
// errors are those of Rollout::confirm(), keep() and finish().
class RolloutKeeper final : public semaphore::PermitKeeper {
 public:
  // `result` is for Goal::record.
  RolloutKeeper(const std::string& rollout, SavedPermit permit, Goal goal,
                const RolloutResult& result = {})
      : PermitKeeper(goal),
        keys_(rollout),
        permit_(std::move(permit)),
        result_{result.kind, result.reason.substr(0, kLongestReason)} {}

 private:
  static constexpr std::size_t kLongestReason = 1024;

  Txn read_request() const override;
  Result<Evidence> take_snapshot(const TxnResult& answer) override;
  void on_held(machine::Clocks clocks) override;
  bool conclude(machine::Clocks clocks) override;
  void reinstate(machine::Clocks clocks) override;
  std::string why_revoked() const override;

  bool is_held_elsewhere() const;
  bool lacks_result() const;
  bool free_earlier_permit(machine::Clocks clocks);

  Keys keys_;
  SavedPermit permit_;
  RolloutResult result_;
  Snapshot snapshot_{};
};

// The line for people that a fact of a keeper or of an AcquireMachine stands for; may be empty.
template <class Fact>
std::string note_of(const Fact& fact) {
  return std::visit(
      []<class One>(const One& one) -> std::string {
        if constexpr (std::is_same_v<One, machine::Outage>) {
          return "waiting for the store: " + one.error.message;
        }
        if (std::is_same_v<One, machine::OutageOver>) return "the store is back";
        const bool is_back = std::is_same_v<One, RolloutKeeper::Reinstated>;
        return is_back ? "the store had lost the permit, and has it again" : "";
      },
      fact);
}

}  // namespace conclave::rollout
