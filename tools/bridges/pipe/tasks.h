#pragma once

#include <map>
#include <memory>
#include <string>
#include <utility>

#include "conclave/pipe/calls.h"
#include "conclave/session/session.h"
#include "conclave/tasks/task_worker.h"

namespace conclave::pipe_bridge {

// The operations `add_tasks`, `queue_status` and `retry_tasks`. After an error the call has yet to
// be answered.
Result<void> add_tasks(Calls& calls, Call& call, Request& request);
Result<void> read_queue_status(Calls& calls, Call& call, Request& request);
Result<void> retry_tasks(Calls& calls, Call& call, Request& request);

// A task as a hold.
struct HeldTask : Task {
  Json description() const;
  // Puts the task back. The caller must keep this object until `done` is called, as for commit().
  void async_release(Handler<void> done) { async_put_back({}, std::move(done)); }
  // Finishes the task. If the cluster refuses `writes`, the attempt fails with that reason.
  void commit(Txn writes, Handler<TxnResult> done);

  std::shared_ptr<TaskWorker> worker;
};

// The protocol has no workers, so requests with the same session, queue and options share one.
class Workers {
 public:
  void take(Session& session, const std::string& name, const TaskWorkerOptions& options,
            TakeOptions wait, Handler<HeldTask> done);
  // Call it regularly. A program that has stopped taking tasks must not count as a worker for ever.
  void close_idle(Instant now, Duration idle_max);
  // From the main thread, once no call is open. It waits for attempts that are being given back.
  void close() { workers_.clear(); }

 private:
  struct Entry {
    std::shared_ptr<TaskWorker> worker;
    Instant idle_since = Instant::max();
  };

  std::map<Json, Entry> workers_;
};

}  // namespace conclave::pipe_bridge
