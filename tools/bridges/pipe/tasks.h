#pragma once

#include <map>
#include <memory>
#include <string>
#include <utility>

#include "conclave/pipe/calls.h"
#include "conclave/session/session.h"
#include "conclave/tasks/task_worker.h"

namespace conclave::pipe_bridge {

// These handle `add_tasks`, `queue_status` and `retry_tasks`. The caller must send any error.
Result<void> add_tasks(Calls& calls, Call& call, Request& request);
Result<void> read_queue_status(Calls& calls, Call& call, Request& request);
Result<void> retry_tasks(Calls& calls, Call& call, Request& request);

// Adapts a Task so that Holds can manage it like a lock or a permit.
struct HeldTask : Task {
  Json description() const;
  // Puts the task back in the queue. The HeldTask must live until `done` runs, also for commit().
  void async_release(Handler<void> done) { async_put_back({}, std::move(done)); }
  // Finishes the task and applies `writes`. If the writes are refused, the task's attempt fails.
  void commit(Txn writes, Handler<TxnResult> done);

  std::shared_ptr<TaskWorker> worker;
};

// A pool of TaskWorkers. Requests with the same session, queue and options share a worker.
class Workers {
 public:
  void take(Session& session, const std::string& name, const TaskWorkerOptions& options,
            TakeOptions wait, Handler<HeldTask> done);
  // Closes idle workers, so that they do not stay listed forever. Call this regularly.
  void close_idle(Instant now, Duration idle_max);
  // Closes all workers, and blocks until their tasks are back in the queue. Call it on the main
  // thread, once no request is open.
  void close() { workers_.clear(); }

 private:
  struct Entry {
    std::shared_ptr<TaskWorker> worker;
    Instant idle_since = Instant::max();
  };

  std::map<Json, Entry> workers_;
};

}  // namespace conclave::pipe_bridge
