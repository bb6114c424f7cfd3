#pragma once

#include <atomic>
#include <chrono>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/base/lifetime.h"
#include "conclave/base/result.h"
#include "conclave/base/timeout.h"
#include "conclave/session/handler.h"
#include "conclave/session/queue.h"
#include "conclave/tasks/task.h"

namespace conclave {

struct NewTask {
  std::string id{};       // 1 to 256 bytes of UTF-8, without control characters
  std::string payload{};  // any bytes, up to Task::kPayloadMax
};

struct AddOptions {
  // Skip ids that have finished recently, even in an earlier batch or with another payload. A queue
  // remembers an id for at least a day, unless 100,000 more tasks start sooner. While the queue
  // has workers, it forgets the id after at most two days or about 200,000 starts.
  bool skip_done = false;
  // The most tasks that the queue may hold, including running and failed tasks. If the store is
  // restored during add(), the call may miss the restored tasks and exceed this limit.
  std::int64_t max_backlog = 1'000'000;
  std::stop_token stop{};
  Timeout timeout = Task::kTimeout;  // add() gives up after this long without progress
};

enum class AddOutcome : std::uint8_t {
  added,
  already_queued,  // a task with this id and payload is waiting, running or failed
  recently_done,   // see AddOptions::skip_done
  not_added,       // the call failed without adding this task; see AddReport::error
  unknown,         // the error is unknown_outcome, and the task may have been added
  conflict,        // the queue has this id with another payload; that task was not changed
};

struct [[nodiscard]] AddReport {
  std::vector<AddOutcome> outcomes{};  // one outcome per task, in the order of the input
  std::optional<Error> error{};  // set if the call has failed part of the way, or has a conflict

  std::size_t count(AddOutcome outcome) const;
};

enum class TaskState : std::uint8_t {
  waiting,   // not started yet, or put back so often that it went to the end of the queue
  running,   // a task whose worker has died keeps this state until another worker notices
  retrying,  // the task is waiting for another attempt, or was put back
  failed,    // the task has no attempts left
};

struct TaskInfo {
  std::string id{};
  TaskState state = TaskState::waiting;
  std::int64_t attempts = 0;  // attempts used so far, including a running attempt
  std::string reason{};       // why the last attempt failed; a worker's death is a failure
  HolderInfo worker{};        // who ran the latest attempt; `since_ms` is when it began
  bool is_abandoned = false;  // the state is `running`, but the worker has died
  std::int64_t due_ms = 0;    // when the retry delay ends, in Unix milliseconds; 0: no delay
  std::string position{};     // pass this to TaskQueue::list() as `after` to get the next page
};

// All that a queue knows about one task, at one revision.
struct TaskDetails {
  TaskInfo info{};
  std::string payload{};
  std::optional<std::string> checkpoint{};
  std::string output{};  // the latest failure's output; see Task::fail_with_output()
};

// A queue's counts at one revision. Each queued task is in exactly one of the first five counts.
struct TaskQueueStatus {
  std::int64_t waiting = 0;
  std::int64_t running = 0;
  std::int64_t abandoned = 0;  // tasks whose worker has died; they are the next to start
  std::int64_t retrying = 0;
  std::int64_t failed = 0;
  // How many finished ids the queue remembers for skip_done. An id that ran twice may count twice.
  std::int64_t done = 0;
  std::int64_t workers = 0;  // counts both busy and idle workers
  std::int64_t limit = 0;    // how many tasks may run at once; 0: no limit
  bool paused = false;
  bool exists = false;  // true once the queue has had a task, a setting or a worker
  std::int64_t revision = 0;
  // How many tasks of the current batch have finished. A batch begins when tasks are added while no
  // task is waiting or running. The count is nullopt for the rest of the batch if release 0.9
  // has added the tasks, or if tasks are removed while the store is full.
  std::optional<std::int64_t> finished{};
  // True if a worker has stored `limit`. False after set_limit(), or for a worker of 0.11 or older.
  bool is_limit_from_worker = false;

  std::int64_t unfinished() const { return waiting + running + abandoned + retrying; }
  bool has_succeeded() const { return unfinished() == 0 && failed == 0; }
  bool has_worker() const { return workers > 0 || running > 0; }
};

struct TaskWaitOptions {
  std::stop_token stop{};
  std::optional<Instant> deadline{};
  // wait() calls this with the current status about twice a second, on the thread that waits.
  std::function<void(const TaskQueueStatus&)> on_status{};
};

// A queue of tasks that take seconds to hours. If a worker dies, another worker continues its task
// from the last checkpoint. Producers and operators use this class, and workers use task_worker.h.
// You do not have to create a queue before you use it.
//
// Promises: an added task is never lost, unless the store is restored to an earlier snapshot. The
// library's own retries never add a task twice. Tasks get their first attempt in the order in which
// they were added. The order between add() calls that overlap in time is not defined.
//
// Threads: several threads may use a queue at once. Lifetime: the store must outlive the queue.
//
//   TaskQueue videos(client, "videos");
//   const AddReport report = videos.add({{"intro", "s3://in/intro.mov"}, {"outro", ""}});
//   if (report.error) return *report.error;
class TaskQueue {
 public:
  // Sends no request. `store` may be a Client. The name must have 1 to 256 bytes and no control
  // characters. Otherwise every call fails with invalid_argument.
  TaskQueue(Store& store, std::string name);

  const std::string& name() const CONCLAVE_LIFETIME_BOUND { return name_; }

  // Adds the tasks in order, up to 32 per transaction, and blocks until all are stored. If you add
  // a finished task's id again, the task runs again. After an error, the report says which tasks
  // were added, and the message says how many. Errors: cancelled; unavailable; permission_denied;
  // invalid_argument (a bad id or payload; nothing was added); resource_exhausted (`max_backlog` is
  // reached, or the store is full). After unknown_outcome, add the tasks marked unknown or
  // not_added again. If such a task was in fact added and has already finished, it runs twice.
  // mismatch: the queue or the list has an id with another payload; the other tasks were added.
  AddReport add(std::vector<NewTask> tasks, const AddOptions& options = {}) const;
  // Adds a single task. The outcome is added, already_queued or recently_done.
  Result<AddOutcome> add(std::string id, std::string payload, const AddOptions& options = {}) const;
  // The asynchronous add(); see session/handler.h. Errors arrive inside the report. The handler
  // gets an error instead of a report only if the client is destroyed.
  void async_add(std::vector<NewTask> tasks, AddOptions options, Handler<AddReport> done) const;

  // The following calls are for operators. They block, for up to 5 s per request, and can fail like
  // any transaction. After unknown_outcome, the change may or may not have been made.

  // Returns the names of all queues. This takes one read per queue.
  static Result<std::vector<std::string>> names(Store& store);
  Result<TaskQueueStatus> status() const;
  // Returns up to `limit` tasks in `state`. Waiting and retrying tasks are sorted in the order in
  // which they will start. For the next page, pass the `position` of the last task as `after`.
  Result<std::vector<TaskInfo>> list(TaskState state, std::int64_t limit = 1000,
                                     const std::string& after = {}) const;
  // Returns all tasks in `state`. On etcd, this is much faster than paging with list().
  Result<std::vector<TaskInfo>> list_all(TaskState state) const;
  // find(), payload() and details() fail with not_found if the queue has no task with this id.
  Result<TaskInfo> find(const std::string& id) const;
  Result<std::string> payload(const std::string& id) const;
  Result<TaskDetails> details(const std::string& id) const;
  // Returns the sorted ids of recently finished tasks; see AddOptions::skip_done.
  Result<std::vector<std::string>> done_ids() const;
  Result<bool> is_done(const std::string& id) const;

  // Lets a failed or retrying task start next, without a delay. The task keeps its checkpoint, and
  // its attempt count is reset. Errors: not_found; refused: the task is waiting or running.
  Result<void> retry(const std::string& id) const;
  // Like retry(), but for all failed tasks. Returns how many tasks it has retried.
  Result<std::int64_t> retry_failed() const;
  // Removes the task and its checkpoint, even if the store is full. A worker that is running the
  // task loses its handle, and another task may start before that worker stops. Errors: not_found.
  Result<void> remove(const std::string& id) const;
  // Removes all tasks in `state`, and returns how many it removed.
  Result<std::int64_t> remove_all(TaskState state) const;
  // Removes all tasks and returns their number. The queue keeps its settings and its finished ids.
  Result<std::int64_t> clear() const;
  // Deletes outdated failure output, which dead workers leave behind.
  Result<void> remove_stale_output() const;
  // Deletes the queue with its settings and finished ids. Fails with refused if the queue still has
  // tasks or workers.
  Result<void> remove_queue() const;

  // While the queue is paused, no task starts. Running tasks continue, and tasks can be added.
  Result<void> pause() const;
  Result<void> resume() const;
  // Sets how many tasks may run at once; 0 means no limit. Running tasks are not stopped.
  Result<void> set_limit(std::int64_t limit) const;

  // Blocks until every task has finished or failed, and returns the status if none has failed. The
  // call keeps waiting while the cluster is unreachable. Errors: refused: the queue has failed
  // tasks, perhaps from an earlier batch; list() names them. not_found: there is no such queue, and
  // add() has not been called on this object or a copy. cancelled; timed_out; unavailable: the
  // deadline passed without an answer from the cluster; permission_denied.
  Result<TaskQueueStatus> wait(const TaskWaitOptions& options = {}) const;
  Result<TaskQueueStatus> wait(const std::convertible_to<std::stop_token> auto& stop) const {
    return wait({.stop = stop});
  }

 private:
  Store* store_;
  std::string name_;
  // Set by add(). Adding no tasks creates no queue, but a later wait() must still succeed.
  std::shared_ptr<std::atomic<bool>> has_had_batch_ = std::make_shared<std::atomic<bool>>(false);
};

}  // namespace conclave
