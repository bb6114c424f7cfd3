#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <stop_token>
#include <string>
#include <vector>

#include "conclave/session/session_core.h"
#include "conclave/session/turn/claim.h"
#include "conclave/session/write_order.h"
#include "conclave/tasks/task_machine.h"

// The hosts of a worker's machines. TaskWorker and Task only pass their calls on to these classes,
// and simulations use them directly. No call blocks. Threads: the executor's tasks, unless a method
// says otherwise. Lifetime: shared.
namespace conclave::tasks {

// Task::save_checkpoint() for whoever knows the attempt's claim. `order` may serve several calls.
void save_checkpoint(Store& store, const Guard& claim, std::string key, std::string bytes,
                     std::shared_ptr<session::WriteOrder> order, const AsyncOptions& options,
                     Handler<void> done);

// A task that a worker has taken. Its user must call end() or drop().
class Attempt final : public std::enable_shared_from_this<Attempt> {
 public:
  Attempt(std::shared_ptr<session::Claim> claim, std::shared_ptr<Terms> terms)
      : claim_(std::move(claim)),
        terms_(std::move(terms)),
        checkpoint_order_(std::make_shared<session::WriteOrder>(terms_->fence.revision)) {}

  // From any thread.
  const std::shared_ptr<session::Claim>& claim() const { return claim_; }
  const Terms& terms() const { return *terms_; }
  bool valid() const { return claim_->valid() && !terms_->is_ending; }

  // Results and errors are those of Task. `options` must have a deadline.
  void save_checkpoint(std::string bytes, const AsyncOptions& options, Handler<void> done);
  void end(End end, const AsyncOptions& options, Handler<TxnResult> done);
  // What the destructor of Task does. With `is_unused`, the attempt is given back.
  void drop(Instant deadline, std::function<void()> done, bool is_unused = false);

 private:
  void on_end(const EndMachine& machine, const Result<TxnResult>& result);

  std::shared_ptr<session::Claim> claim_;
  std::shared_ptr<Terms> terms_;
  std::shared_ptr<session::WriteOrder> checkpoint_order_;
  bool has_end_under_way_ = false;
  bool is_end_in_doubt_ = false;
  bool is_dropped_ = false;
};

// Runs a TaskMachine for each take. It keeps the session of the queue's lock, and gives back the
// attempts that this process has outlived.
class Worker final : public session::SessionMember, public std::enable_shared_from_this<Worker> {
 public:
  using Core = std::shared_ptr<session::SessionCore>;
  using Taken = Handler<std::shared_ptr<Attempt>>;

  // From any thread.
  Worker(Store& store, WorkerConfig config);
  const WorkerConfig& config() const { return config_; }

  // Takes a task under `session`. Errors: those of TaskWorker::take() on a plain session. A later
  // call may bring another session, once this one is no longer valid.
  void take(const Core& session, TakeConfig config, const std::stop_token& stop, Taken done);
  // Cancels all takes, and gives up the lock's lease. Calls `done` when no request is left.
  void close(std::function<void()> done);

 private:
  struct Take;

  void on_session_lost(const Error& reason) override;
  void list_keys(session::KeySet& keys) const override;
  void advance();
  void open_lock_session();
  void register_worker();
  void look_for_stray_keys(LeaseId lease, std::vector<std::int64_t> suspects);
  void on_setback(const Error& error);
  void close_lock_session();
  void close_session(const Core& session, const Error& reason);
  Error timeout_of(const Take& take) const;
  void pass_on(const Core& session, const GroupMember& member);
  void start(const std::shared_ptr<Take>& take, const GroupMember* member = nullptr);
  void on_taken(const std::shared_ptr<Take>& take, const std::shared_ptr<Terms>& terms,
                const Result<void>& granted);
  void cancel(const std::shared_ptr<Take>& take);
  void finish(const std::shared_ptr<Take>& take, Result<std::shared_ptr<Attempt>> result);
  void clean_up(const Core& session, const std::shared_ptr<Terms>& terms);
  void report_if_closed();

  std::shared_ptr<void> memory_;  // of store_, in case a handle outlives its Client
  Store& store_;
  const WorkerConfig config_;
  Core session_;
  std::shared_ptr<Hints> hints_;
  std::vector<std::shared_ptr<Take>> takes_;

  Core lock_session_;
  bool is_registered_ = false;  // under lock_session_
  Executor::TimerId pause_timer_ = 0;
  Error last_error_{Errc::unavailable, "no answer from the cluster"};

  int give_backs_ = 0;  // that are under way
  int closing_sessions_ = 0;
  bool is_closed_ = false;
  std::function<void()> on_closed_;
};

}  // namespace conclave::tasks
