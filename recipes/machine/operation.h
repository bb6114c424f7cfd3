#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <utility>
#include <variant>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/machine/driver.h"
#include "conclave/machine/inbox.h"
#include "conclave/machine/own_thread.h"

namespace conclave::machine {

// An operation is a machine (driver.h) that works through outages until it has a result. It has
//
//   Value, Fact                   the type of its result; a variant of its facts, including Ended
//   start(clocks)
//   give_up(clocks, cancelled)    it must end soon, because of a stop request or at its deadline

struct Clocks {
  Instant now;
  std::int64_t wall_ms = 0;
  std::uint64_t cluster_id = 0;  // Store::cluster_id()
};

// Requests have begun to fail, and are repeated.
struct Outage {
  Error error;
};
struct OutageOver {};
// The operation does nothing more.
template <class Value>
struct Ended {
  Result<Value> result;
};

// Runs an operation on a store. No call blocks. Threads and lifetime: as in driver.h.
template <class Operation>
class OperationDriver final : public Driver<OperationDriver<Operation>> {
 public:
  using Fact = typename Operation::Fact;
  using Value = typename Operation::Value;

  // `on_fact` gets all facts but Ended.
  OperationDriver(Store& store, std::shared_ptr<Operation> operation,
                  std::function<void(Result<Value>)> on_end, std::function<void(Fact)> on_fact = {})
      : Base(store),
        operation_(std::move(operation)),
        on_end_(std::move(on_end)),
        on_fact_(std::move(on_fact)) {}

  void start() {
    operation_->start(present());
    this->run();
  }
  // Like start(), but the driver keeps itself alive until the operation has ended.
  void start_detached() {
    this->keep_alive();
    start();
  }
  void give_up(bool cancelled) {
    operation_->give_up(present(), cancelled);
    this->run();
  }

 private:
  using Base = Driver<OperationDriver>;
  friend Base;
  Operation& machine() { return *operation_; }
  Clocks present() const {
    return {this->executor().now(), this->executor().wall_clock_ms(), this->store().cluster_id()};
  }
  void report(Fact fact) {
    if (auto* ended = std::get_if<Ended<Value>>(&fact)) {
      this->stop();
      on_end_(std::move(ended->result));
    } else if (on_fact_) {
      on_fact_(std::move(fact));
    }
  }

  std::shared_ptr<Operation> operation_;
  std::function<void(Result<Value>)> on_end_;
  std::function<void(Fact)> on_fact_;
};

// Blocks until the operation has ended. `on_fact` gets its other facts on the calling thread, so it
// may block without holding up the client.
template <class Operation>
Result<typename Operation::Value> run_operation(
    Store& store, std::shared_ptr<Operation> operation, const std::stop_token& stop,
    std::optional<Instant> deadline,
    const std::function<void(const typename Operation::Fact&)>& on_fact) {
  using Fact = typename Operation::Fact;
  using Value = typename Operation::Value;
  Executor& executor = store.executor();
  if (!executor.runs_here()) return forked_child_error();
  if (is_own_thread(executor)) return own_thread_error();
  const auto inbox = std::make_shared<Inbox<Fact>>();
  const auto driver = std::make_shared<OperationDriver<Operation>>(
      store, std::move(operation),
      [inbox](Result<Value> result) { inbox->push(Ended<Value>{std::move(result)}); },
      [inbox](Fact fact) { inbox->push(std::move(fact)); });
  executor.post([driver] { driver->start(); });
  for (bool ending = false;;) {
    std::optional<Fact> fact =
        ending ? inbox->pop(executor, {}, {}) : inbox->pop(executor, stop, deadline);
    if (!fact) {
      ending = true;
      executor.post([driver, cancelled = stop.stop_requested()] { driver->give_up(cancelled); });
    } else if (auto* ended = std::get_if<Ended<Value>>(&*fact)) {
      return std::move(ended->result);
    } else {
      on_fact(*fact);
    }
  }
}

}  // namespace conclave::machine
