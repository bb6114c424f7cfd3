#pragma once

#include <atomic>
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
#include "conclave/store/patience.h"

namespace conclave::machine {

// An operation is a state machine (see driver.h) that retries until it has a result. Its class has:
//
//   Value                         the type of its result
//   Fact                          a variant of the events that it reports, which includes Ended
//   start(clocks)
//   give_up(clocks, cancelled)    asks the operation to end, on a stop request or at the deadline

struct Clocks {
  Instant now;
  std::int64_t wall_ms = 0;
  std::uint64_t cluster_id = 0;
};

// Reports that requests have started to fail, and are being retried.
struct Outage {
  Error error;
};
struct OutageOver {};
// Reports the operation's result. The operation reports no events after this one.
template <class Value>
struct Ended {
  Result<Value> result;
};

// Returns the error to report when a write got no response and the store then refused the retry.
// The first attempt might still take effect, so the error is unknown_outcome.
inline Error refused_after_write(const Error& refusal) {
  return {Errc::unknown_outcome,
          "the request may take effect, although the store now refuses: " + refusal.message,
          refusal.reason};
}

// Runs an operation against a store, without blocking. See driver.h for threads and lifetime.
template <class Operation>
class OperationDriver final : public Driver<OperationDriver<Operation>> {
 public:
  using Fact = typename Operation::Fact;
  using Value = typename Operation::Value;

  OperationDriver(Store& store, std::shared_ptr<Operation> operation,
                  std::function<void(Result<Value>)> on_end, std::function<void(Fact)> on_fact = {})
      : Base(store),
        operation_(std::move(operation)),
        on_end_(std::move(on_end)),
        on_event_(std::move(on_fact)) {}

  void start() {
    has_started_ = true;
    operation_->start(present());
    this->run();
  }
  using Driver<OperationDriver>::keep_alive;
  void give_up(bool cancelled) {
    if (!has_started_ || this->stopped()) return;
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
  void report(Fact event) {
    if (auto* ended = std::get_if<Ended<Value>>(&event)) {
      this->stop();
      on_end_(std::move(ended->result));
    } else if (on_event_) {
      on_event_(std::move(event));
    }
  }

  std::shared_ptr<Operation> operation_;
  std::function<void(Result<Value>)> on_end_;
  std::function<void(Fact)> on_event_;
  bool has_started_ = false;
};

template <class Operation>
class OperationWait {
 public:
  using Fact = typename Operation::Fact;
  using Value = typename Operation::Value;
  using OnEvent = std::function<void(const Fact&)>;

  OperationWait(Store& store, std::shared_ptr<Operation> operation)
      : executor_(store.executor()),
        driver_(std::make_shared<OperationDriver<Operation>>(
            store, std::move(operation),
            [inbox = inbox_](Result<Value> result) {
              inbox->push(Ended<Value>{std::move(result)});
            },
            [inbox = inbox_](Fact event) { inbox->push(std::move(event)); })) {
    executor_.post([driver = driver_, is_decided = is_start_decided_] {
      if (!is_decided->test_and_set()) driver->start();
    });
  }

  std::optional<Result<Value>> until(const std::stop_token& stop, std::optional<Instant> deadline,
                                     const OnEvent& on_fact) {
    while (std::optional<Fact> event = inbox_->pop(executor_, stop, deadline)) {
      if (auto* ended = std::get_if<Ended<Value>>(&*event)) return std::move(ended->result);
      on_fact(*event);
    }
    return std::nullopt;
  }

  void give_up(bool cancelled) {
    executor_.post([driver = driver_, cancelled] { driver->give_up(cancelled); });
  }

  // Waits for an operation that should end soon. Fails if the executor's thread does not respond.
  Result<Value> until_end(bool cancelled, const OnEvent& on_fact) {
    // Allow extra time, because the operation may first wait for a request that is in flight.
    Patience patience(executor_, 3 * kRequestTimeout);
    for (std::optional<Duration> length = Duration(); length;
         length = patience.next_wait(Instant::min())) {
      if (auto result = until({}, executor_.now() + *length, on_fact)) return *std::move(result);
    }
    const bool has_begun = is_start_decided_->test_and_set();
    // Move the last reference into the task, because watches must be closed on the executor.
    executor_.post([driver = std::move(driver_)] { driver->give_up(/*cancelled=*/true); });
    if (cancelled && !has_begun) return Error{Errc::cancelled, "the wait was cancelled"};
    return no_reply_error(executor_, has_begun, /*is_write=*/true);
  }

 private:
  Executor& executor_;
  std::shared_ptr<Inbox<Fact>> inbox_ = std::make_shared<Inbox<Fact>>();
  // Both the task that starts the operation and a caller that times out set this flag. If the
  // caller sets it first, the operation never starts.
  std::shared_ptr<std::atomic_flag> is_start_decided_ = std::make_shared<std::atomic_flag>();
  std::shared_ptr<OperationDriver<Operation>> driver_;
};

// Runs the operation and blocks until it ends. `on_fact` gets its events on the calling thread, and
// may block. If `on_fact` throws, the operation is cancelled and the exception is rethrown. Set
// `keeps_deadline` if the operation enforces the deadline itself.
template <class Operation>
Result<typename Operation::Value> run_operation(
    Store& store, std::shared_ptr<Operation> operation, const std::stop_token& stop,
    std::optional<Instant> deadline,
    const std::function<void(const typename Operation::Fact&)>& on_fact,
    bool keeps_deadline = false) {
  if (!store.executor().runs_here()) return forked_child_error();
  if (is_own_thread(store.executor())) return own_thread_error();
  OperationWait<Operation> wait(store, std::move(operation));
  try {
    if (auto result = wait.until(stop, deadline, on_fact)) return *std::move(result);
    const bool cancelled = stop.stop_requested();
    if (cancelled || !keeps_deadline) wait.give_up(cancelled);
    return wait.until_end(cancelled, on_fact);
  } catch (...) {
    wait.give_up(/*cancelled=*/true);
    static_cast<void>(wait.until_end(/*cancelled=*/true, [](const auto&) {}));
    throw;
  }
}

}  // namespace conclave::machine
