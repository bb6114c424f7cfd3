#pragma once

#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "conclave/session/turn/claim.h"
#include "conclave/session/write_order.h"
#include "conclave/tasks/end_machine.h"

namespace conclave::tasks {

// Saves a checkpoint without a Task handle. `order` keeps delayed writes from overwriting it.
void save_checkpoint(Store& store, const Guard& claim, std::string key, std::string bytes,
                     std::shared_ptr<session::WriteOrder> order, const AsyncOptions& options,
                     Handler<void> done);

// Implements Task: one attempt at a task. The owner must call end() or drop(). No call blocks. Call
// methods only on the executor, unless noted otherwise.
class Attempt final : public std::enable_shared_from_this<Attempt> {
 public:
  Attempt(std::shared_ptr<session::Claim> claim, std::shared_ptr<AttemptState> state)
      : claim_(std::move(claim)),
        state_(std::move(state)),
        checkpoint_order_(std::make_shared<session::WriteOrder>(state_->fence.revision)) {}

  // Any thread may call these three methods.
  const std::shared_ptr<session::Claim>& claim() const { return claim_; }
  const AttemptState& state() const { return *state_; }
  bool valid() const { return claim_->valid() && !state_->is_ending; }

  // These methods have the same results and errors as Task's. `options` must have a deadline.
  void save_checkpoint(std::string bytes, const AsyncOptions& options, Handler<void> done);
  void end(End end, const AsyncOptions& options, Handler<TxnResult> done);
  // Releases the claim without ending the task. With `is_unused`, the attempt is not counted.
  void drop(Instant deadline, std::function<void()> done, bool is_unused = false);

 private:
  void on_end(const EndMachine& machine, const Result<TxnResult>& result);

  std::shared_ptr<session::Claim> claim_;
  std::shared_ptr<AttemptState> state_;
  std::shared_ptr<session::WriteOrder> checkpoint_order_;
  bool has_end_in_flight_ = false;
  bool is_end_in_doubt_ = false;
  bool is_dropped_ = false;
};

}  // namespace conclave::tasks
