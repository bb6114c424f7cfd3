#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "conclave/machine/actions.h"
#include "conclave/rollout/entries.h"
#include "conclave/rollout/facts.h"

namespace conclave::rollout {

// Keeps the store in step with a permit, and records its result. It needs no lease, and no outage
// ends it. As with the pinned permits of a semaphore, the receipt tells why a permit is gone:
//
//   permit   receipt
//   there    there     held: count it if it is overdue; record the result
//   gone     there     it was taken away
//   gone     gone      the result is recorded, or the store has lost the permit: put it back
class KeepMachine {
 public:
  using Action = std::variant<machine::SendTxn, Fact>;

  // With a `result` it ends when the store has that. Without, it ends once the store shows the
  // permit or, if it `lasts`, only with an error. The errors are those of rollout.h.
  KeepMachine(const std::string& rollout, Pin pin, std::optional<RolloutResult> result, bool lasts)
      : keys_(rollout), pin_(std::move(pin)), result_(std::move(result)), lasts_(lasts) {}

  void start(Present present) { look(present); }
  void give_up(Present present, bool cancelled);
  void on_txn(Present present, std::uint64_t request, const Result<TxnResult>& answer);
  void on_timer(Present present) { look(present); }

  std::vector<Action> take_actions() { return std::exchange(actions_, {}); }
  Instant timer() const { return look_at_; }

 private:
  enum class Asked : std::uint8_t { look, step, reinstatement, result };

  void look(Present present);
  void send(Present present, Asked asked, Txn txn);
  void while_held(Present present, const View& view, const Holder& own);
  void while_gone(Present present, const View& view);
  bool lacks_result(const View& view) const;
  void trouble(Present present, const Error& error);
  void untroubled();
  void end(Result<RolloutAdmission> answer);

  Keys keys_;
  Pin pin_;
  std::optional<RolloutResult> result_;
  bool lasts_;
  Asked asked_ = Asked::look;
  bool taken_ = false;
  bool ended_ = false;
  std::optional<Error> trouble_{};
  Backoff backoff_ = machine::kRetryBackoff;
  Instant look_at_ = Instant::max();
  std::vector<Action> actions_{};
};

}  // namespace conclave::rollout
