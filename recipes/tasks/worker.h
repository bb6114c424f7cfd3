#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <stop_token>
#include <string>
#include <vector>

#include "conclave/session/session_core.h"
#include "conclave/tasks/attempt.h"
#include "conclave/tasks/task_machine.h"

namespace conclave::tasks {

// Implements TaskWorker, by running a TaskMachine for each take() call. It also owns the session of
// the queue's lock, and corrects a task's attempt count after an outage. No call blocks. Call
// methods only on the executor, unless noted otherwise. Keep the object in a shared_ptr.
class Worker final : public session::SessionMember, public std::enable_shared_from_this<Worker> {
 public:
  using Core = std::shared_ptr<session::SessionCore>;
  using Taken = Handler<std::shared_ptr<Attempt>>;

  // Any thread may call the constructor and config().
  Worker(Store& store, WorkerConfig config);
  const WorkerConfig& config() const { return config_; }

  // Takes a task under `session`. Fails like TaskWorker::take(), including with session_lost. Later
  // calls may pass a different session only after this session has become invalid.
  void take(const Core& session, TakeConfig config, const std::stop_token& stop, Taken done);
  // Cancels all take() calls and revokes the lock's lease. Calls `done` when no request is pending.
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
  void on_taken(const std::shared_ptr<Take>& take, const std::shared_ptr<AttemptState>& state,
                const Result<void>& granted);
  void cancel(const std::shared_ptr<Take>& take);
  void finish(const std::shared_ptr<Take>& take, Result<std::shared_ptr<Attempt>> result);
  void clean_up(const Core& session, const std::shared_ptr<AttemptState>& state);
  void report_if_closed();

  std::shared_ptr<void> memory_;  // keeps store_ in memory if a handle outlives its Client
  Store& store_;
  const WorkerConfig config_;
  Core session_;
  std::shared_ptr<Hints> hints_;
  std::vector<std::shared_ptr<Take>> takes_;

  Core lock_session_;
  bool is_registered_ = false;  // our key in worker/ exists on the lease of lock_session_
  Executor::TimerId pause_timer_ = 0;
  Error last_error_{Errc::unavailable, "no answer from the cluster"};

  std::multiset<std::string> open_releases_;  // the lock key of each running ReleaseMachine
  int closing_sessions_ = 0;
  bool is_closed_ = false;
  std::function<void()> on_closed_;
};

}  // namespace conclave::tasks
