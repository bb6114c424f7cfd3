#pragma once

#include <chrono>
#include <concepts>
#include <cstdint>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>

#include "conclave/base/clock.h"
#include "conclave/base/lifetime.h"
#include "conclave/base/result.h"
#include "conclave/session/handler.h"
#include "conclave/session/session.h"
#include "conclave/tasks/task.h"

namespace conclave {

namespace tasks {
class Worker;
}

struct TaskWorkerOptions {
  // How many tasks may run at once across all workers; 0 leaves the limit unset. The worker stores
  // this value only if the queue has no limit yet. After that, only TaskQueue::set_limit() changes
  // the limit, even if workers restart. TaskQueue::status() returns the current limit.
  std::int64_t initial_limit = 0;
  // How many times a task is retried after it fails or its worker dies. If workers have different
  // values, the queue uses the value of the worker that ran the failed attempt.
  std::int64_t retries = 3;
  // The pause after the first failure. It doubles with each attempt, but not beyond an hour.
  std::chrono::milliseconds retry_pause{5000};
  std::string label{};  // describes this worker in TaskQueue::list()
  // Lets the tasks of up to 13 concurrent take() calls share a fence, which saves a write for each
  // task. Each new attempt at a task still gets a higher fence than the previous attempt.
  bool group_starts = false;
  // If true, take() fails with refused if another worker has stored a higher limit than
  // `initial_limit`. A limit from TaskQueue::set_limit() is always accepted.
  bool refuses_higher_limit = false;
};

struct TakeOptions {
  std::stop_token stop{};
  std::optional<Instant> deadline{};  // with a past deadline, take() acts like try_take()
  // Fail with not_found once every task has finished or failed. While other workers still run
  // tasks, take() keeps waiting, because it may have to take over one of their tasks.
  bool until_empty = false;
};

// Takes tasks from a queue (task_queue.h). Its algorithm is in the source file
// recipes/tasks/task_machine.cc.
//
// Promises: a task has at most one valid handle, under the same assumptions as a Mutex. No task
// starts while the limit is reached. A new task wakes only one idle worker. Tasks start in this
// order: tasks of dead workers (once their session expires), put-back tasks, due retries, and new
// tasks. If a task's worker dies a second time or more, the task first waits for its retry pause.
//
// After three failures in a row, take() pauses, longer each time. If a task has failed on this
// host, take() lets other workers have its retry for a limited time. try_take() does neither.
//
// With a lasting session (session.h), the worker survives any outage. Reuse one TaskWorker for all
// your take() calls, because the queue counts each object as a worker. The first take() creates a
// second lease, with a TTL of 5 s, for the queue's lock. So a worker that freezes while it waits
// for a task blocks the other workers for up to 5 s.
//
// Threads: several threads may call take() at once, and each gets a different task. Lifetime: the
// Session should outlive the worker. A Task may outlive the worker. The destructor cancels waiting
// calls, and waits up to 2 s for the cluster.
//
//   TaskWorker worker(session, "videos", {.initial_limit = 3});
//   while (Result<Task> task = worker.take({.stop = stop, .until_empty = true})) {
//     const Result<TxnResult> finished =
//         task->finish({.success = {Put{.key = "encoded/" + task->id(), .value = "yes"}}});
//     if (!finished) return finished.error();
//   }
class TaskWorker {
 public:
  // Sends no request. If the name or an option is invalid, take() fails with invalid_argument.
  TaskWorker(Session& session, std::string name, TaskWorkerOptions options = {});
  TaskWorker(const TaskWorker&) = delete;
  TaskWorker& operator=(const TaskWorker&) = delete;
  ~TaskWorker();

  const std::string& name() const CONCLAVE_LIFETIME_BOUND { return name_; }

  // Blocks until a task is available, the limit allows it and the queue is not paused. It also
  // waits while the cluster is unreachable or the store is full. A failed call uses no attempt.
  // Errors: cancelled; timed_out; unavailable: the deadline passed without an answer from the
  // cluster; session_lost (not with a lasting session); not_found: see `until_empty`;
  // permission_denied.
  Result<Task> take(const TakeOptions& options = {});
  Result<Task> take(const std::convertible_to<std::stop_token> auto& stop) {
    return take({.stop = stop});
  }
  // Like take(), but fails with would_block if no task can start now. Blocks for 5 s at most.
  Result<Task> try_take();
  // take() with a handler; see session/handler.h.
  void async_take(TakeOptions options, Handler<Task> done);

 private:
  void take_attempt(TakeOptions options, Handler<std::shared_ptr<tasks::Attempt>> done);

  std::shared_ptr<session::SessionSource> session_;
  std::string name_;
  std::shared_ptr<tasks::Worker> worker_;
  std::stop_source destroyed_;
};

}  // namespace conclave
