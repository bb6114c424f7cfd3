#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <stop_token>
#include <utility>
#include <variant>
#include <vector>

#include "conclave/machine/operation.h"

namespace conclave::machine {

// The base class of an operation (operation.h) that sends a series of transactions, one at a time.
// While the cluster is unreachable, it retries until its deadline.
template <class T>
class TxnLoop {
 public:
  using Value = T;
  using Fact = std::variant<Ended<T>>;
  using Action = std::variant<SendTxn, Ended<T>>;

  virtual ~TxnLoop() = default;

  void start(Clocks clocks) { send(clocks); }
  void give_up(Clocks, bool cancelled) {
    if (has_ended_) return;
    if (is_writing_) is_in_doubt_ = true;
    fail(cancelled ? Error{Errc::cancelled, "the call was cancelled"} : last_error_);
  }
  void on_txn(Clocks clocks, std::uint64_t, const Result<TxnResult>& response) {
    const bool was_write = std::exchange(is_writing_, false);
    if (response) {
      backoff_.reset();
      on_answer(clocks, *response);
      if (!has_ended_) send(clocks);
      return;
    }
    const Error& error = response.error();
    const bool is_transient = machine::is_transient(error.code);
    const bool is_full = is_store_full(error);
    if (was_write && is_transient && may_have_been_applied(error)) is_in_doubt_ = true;
    if (error.reason == ErrorReason::too_many_operations && goes_on_with_less())
      return send(clocks);
    if (!is_transient && !(is_full && was_write && goes_on_when_full(error))) return fail(error);
    last_error_ = is_full ? error : Error{Errc::unavailable, error.message, error.reason};
    retry_at_ = clocks.now + backoff_.next();
  }
  void on_timer(Clocks clocks) {
    if (clocks.now >= deadline_) return give_up(clocks, /*cancelled=*/false);
    if (clocks.now >= retry_at_) send(clocks);
  }
  Instant timer() const { return std::min(retry_at_, deadline_); }
  std::vector<Action> take_actions() { return std::exchange(actions_, {}); }

  // True if a write got no response. The store may have applied that write, or may apply it later.
  bool is_in_doubt() const { return is_in_doubt_; }

 protected:
  explicit TxnLoop(Instant deadline) : deadline_(deadline) {}

  // Returns the transaction to send next. It is called for each request and retry, until end().
  virtual Txn next(Clocks clocks) = 0;
  virtual void on_answer(Clocks clocks, const TxnResult& response) = 0;
  // Returns whether to retry after a "store full" error. The write may have been applied anyway.
  virtual bool goes_on_when_full(const Error& /*refusal*/) { return false; }
  // Returns whether to retry with a smaller transaction after a "too many operations" error.
  virtual bool goes_on_with_less() { return false; }
  // NOLINTNEXTLINE(performance-unnecessary-value-param): the return moves it
  virtual Result<T> result_of(Error error) { return error; }

  void end(Result<T> result) {
    has_ended_ = true;
    actions_.emplace_back(Ended<T>{std::move(result)});
  }
  void fail(Error error) {
    if (is_in_doubt_) {
      error = {Errc::unknown_outcome, "a write may have taken effect: " + error.message,
               error.reason};
    }
    end(result_of(std::move(error)));
  }

  Instant deadline_;
  bool is_in_doubt_ = false;

 private:
  void send(Clocks clocks) {
    retry_at_ = Instant::max();
    Txn txn = next(clocks);
    is_writing_ = !is_read_only(txn);
    actions_.emplace_back(SendTxn{0, std::move(txn), clocks.now + kRequestTimeout});
  }

  std::vector<Action> actions_;
  Error last_error_{Errc::unavailable, "no answer from the cluster"};
  Backoff backoff_ = kRetryBackoff;
  Instant retry_at_ = Instant::max();
  bool is_writing_ = false;  // the request in flight is a write
  bool has_ended_ = false;
};

// Starts `operation` and returns without blocking. Call this on the thread of the store's executor.
// `done` is called exactly once, even if the client is destroyed first.
template <class Operation>
void start_txn_loop(Store& store, std::shared_ptr<Operation> operation, const std::stop_token& stop,
                    std::function<void(Result<typename Operation::Value>)> done) {
  using Callback = std::stop_callback<Executor::Task>;
  struct Call {
    std::shared_ptr<OperationDriver<Operation>> driver;
    std::unique_ptr<Callback> on_stop;
    std::unique_ptr<Callback> on_shutdown;
  };
  Executor& executor = store.executor();
  if (executor.shutdown_token().stop_requested()) return done(forked_child_error());
  // `call` and its driver keep each other alive. The result handler below breaks this cycle.
  const auto call = std::make_shared<Call>();
  call->driver = std::make_shared<OperationDriver<Operation>>(
      store, std::move(operation),
      [call, done = std::move(done)](Result<typename Operation::Value> result) {
        *call = Call();
        done(std::move(result));
      });
  const auto driver = call->driver;
  const auto cancel = [weak = std::weak_ptr(driver)] {
    if (const auto running = weak.lock()) running->give_up(/*cancelled=*/true);
  };
  call->on_stop = std::make_unique<Callback>(stop, [&executor, cancel] { executor.post(cancel); });
  call->on_shutdown = std::make_unique<Callback>(executor.shutdown_token(), cancel);
  driver->start();
}

}  // namespace conclave::machine
