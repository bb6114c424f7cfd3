#pragma once

#include <chrono>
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
  // How many tasks may run at once, on all workers together. It is stored only if the queue has no
  // limit yet. After that only TaskQueue::set_limit() changes the limit, so a worker that restarts
  // does not undo an operator's change. TaskQueue::status() has the limit in force. 0: store none.
  std::int64_t initial_limit = 0;
  // How often a task is tried again if it fails or its worker dies. The options of the worker that
  // has made the attempt decide.
  std::int64_t retries = 3;
  // The pause after the first failure. It doubles with each attempt, but not beyond an hour.
  std::chrono::milliseconds retry_pause{5000};
  std::string label{};  // TaskQueue::list() shows it
  // Lets one transaction start tasks for up to 13 takes that wait at the same time. If many threads
  // share this worker and tasks are short, that is several times as fast. Caveat: tasks that start
  // together have the same fence, so do not use a fence alone as a name. A later attempt at a task
  // still has a higher fence than the earlier attempts at that task.
  bool group_starts = false;
};

struct TakeOptions {
  std::stop_token stop{};
  std::optional<Instant> deadline{};  // if it has passed, take() acts as try_take()
  // Fail with not_found once no task waits, runs or pauses before a retry. Failed tasks do not
  // count. The worker waits for the tasks of other workers, since it may have to take one over.
  bool until_empty = false;
};

// Takes tasks from a queue (task_queue.h). Its algorithm is in the source file
// recipes/tasks/task_machine.cc.
//
// Promises: no two valid handles have the same task, on the conditions of a Mutex, and no task
// starts beyond the limit. A dead worker's task starts first, when that worker's session has
// expired. Then come tasks that were put back, retries that are due, and new tasks in their order.
// From a task's second death on, it pauses as after a failure. A new task wakes one idle worker.
//
// Use a lasting session (session.h), and the worker outlasts every outage. Keep one TaskWorker for
// as long as you take tasks, because the queue counts these objects as its workers. From its first
// take() on, each has a second lease with a TTL of 5 s. A worker that freezes while it waits for a
// task delays the others by that time.
//
// Threads: any, and several at once; each take() gets a task of its own. Lifetime: the Session
// should outlive the worker. Tasks may outlive it. The destructor ends waiting calls with
// cancelled, and waits up to 2 s for the cluster.
//
//   TaskWorker worker(session, "videos", {.initial_limit = 3});
//   while (Result<Task> task = worker.take({.stop = stop, .until_empty = true})) {
//     const Result<TxnResult> finished =
//         task->finish({.success = {Put{.key = "encoded/" + task->id(), .value = "yes"}}});
//     if (!finished) return finished.error();
//   }
class TaskWorker {
 public:
  // Sends nothing. A name or an option that is invalid makes every take fail with invalid_argument.
  TaskWorker(Session& session, std::string name, TaskWorkerOptions options = {});
  TaskWorker(const TaskWorker&) = delete;
  TaskWorker& operator=(const TaskWorker&) = delete;
  ~TaskWorker();

  const std::string& name() const CONCLAVE_LIFETIME_BOUND { return name_; }

  // Blocks until a task is free, the limit allows it and the queue is not paused. It also waits
  // while the cluster is unreachable or the store is full. After an error no attempt is used.
  // Errors: cancelled; timed_out; unavailable: the deadline passed without an answer from the
  // cluster; session_lost, unless the session is a lasting one; not_found: see `until_empty`;
  // permission_denied.
  Result<Task> take(const TakeOptions& options = {});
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
