#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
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
  std::string payload{};  // any bytes, Task::kLargestPayload at most
};

struct AddOptions {
  // Skip ids that have finished recently, even in an earlier batch or with another payload. A queue
  // remembers an id for at least a day or 100,000 more task starts, whichever comes first. While it
  // has workers, it forgets the id after at most two days or about 200,000 starts.
  bool skip_done = false;
  // Add nothing beyond this many tasks in the queue, including running and failed ones. If the
  // store is restored during a call, the tasks that come back may not be counted.
  std::int64_t max_backlog = 1'000'000;
  std::stop_token stop{};
  Timeout timeout = Task::kTimeout;  // the call gives up after this long without progress
};

enum class AddOutcome : std::uint8_t {
  added,
  already_queued,  // a task with this id waits, runs or has failed, and was left as it is
  recently_done,   // see AddOptions::skip_done
  not_added,       // because of the report's error
  unknown,         // the error is unknown_outcome, and the task may have been added
};

struct [[nodiscard]] AddReport {
  std::vector<AddOutcome> outcomes{};  // one for each task, in their order
  std::optional<Error> error{};        // why the call has ended early

  std::size_t count(AddOutcome outcome) const;
};

enum class TaskState : std::uint8_t {
  waiting,   // for its first attempt, or behind the others; see Task::put_back()
  running,   // also if its worker has died and no other worker has noticed yet
  retrying,  // it waits for a further attempt, or was put back
  failed,    // it was set aside
};

// A task as an operator sees it, without its payload.
struct TaskInfo {
  std::string id{};
  TaskState state = TaskState::waiting;
  std::int64_t attempts = 0;  // used so far, including a running one
  std::string reason{};       // why the last attempt has failed, or that its worker has died
  HolderInfo worker{};        // of the latest attempt, which began at `since_ms`
  bool is_abandoned = false;  // it is `running`, but its worker has died
  std::int64_t due_ms = 0;    // when its pause ends, in milliseconds since 1970; 0: no pause
  std::string position{};     // for TaskQueue::list()
};

// All that a queue knows about one task, at one revision.
struct TaskDetails {
  TaskInfo info{};
  std::string payload{};
  std::optional<std::string> checkpoint{};
  std::string output{};  // of the failure in `info.reason`; see Task::fail_with_output()
};

// The counts of a queue at one revision. Each task is in exactly one of the first five.
struct TaskQueueStatus {
  std::int64_t waiting = 0;
  std::int64_t running = 0;
  std::int64_t abandoned = 0;  // their workers have died; they start next
  std::int64_t retrying = 0;
  std::int64_t failed = 0;
  // Finished tasks that the queue remembers; see AddOptions::skip_done. An id may count twice if it
  // has run twice.
  std::int64_t done = 0;
  std::int64_t workers = 0;  // busy or idle
  std::int64_t limit = 0;    // 0: none
  bool paused = false;
  bool exists = false;  // somebody has added a task, set something, or worked on it
  std::int64_t revision = 0;
  // How many tasks of the present batch have finished. A batch begins when tasks are added to a
  // queue in which none waits or runs. nullopt: unknown until the next batch, because release 0.9
  // has added tasks, or tasks were removed from a full store.
  std::optional<std::int64_t> finished{};

  std::int64_t unfinished() const { return waiting + running + abandoned + retrying; }
  bool has_worker() const { return workers > 0 || running > 0; }
};

struct TaskWaitOptions {
  std::stop_token stop{};
  std::optional<Instant> deadline{};
  // Called on the waiting thread with each reading, about twice a second.
  std::function<void(const TaskQueueStatus&)> on_status{};
};

// A queue of tasks that take seconds to hours. If a worker dies, another one takes its task over,
// with the checkpoint. This class is for producers and operators; task_worker.h takes the tasks.
// A queue need not be created.
//
// Promises: a task that was added is never lost, unless the store is restored to an earlier
// snapshot. The library's own retries never add a task twice. First attempts start in the order of
// arrival: that of the tasks within one call, and of calls that do not overlap in time.
//
// Threads: any, and several at once. Lifetime: the store must outlive the queue.
//
//   TaskQueue videos(client, "videos");
//   const AddReport report = videos.add({{"intro", "s3://in/intro.mov"}, {"outro", ""}});
//   if (report.error) return *report.error;
class TaskQueue {
 public:
  // Sends nothing. `store` may be a Client. A name has 1 to 256 bytes without control characters;
  // with any other, every call fails with invalid_argument.
  TaskQueue(Store& store, std::string name);

  const std::string& name() const CONCLAVE_LIFETIME_BOUND { return name_; }

  // Adds the tasks in their order, up to 32 in a transaction, and blocks until all are stored. An
  // id that has finished runs again. After an error the report says which tasks were added, and the
  // message says how many. Errors: invalid_argument: an id or a payload is not allowed, and nothing
  // was added. resource_exhausted: `max_backlog` is reached, or the store is full. cancelled.
  // unavailable. permission_denied. unknown_outcome: add the tasks again that the report calls
  // unknown or not_added; those that have finished meanwhile then run a second time.
  AddReport add(std::vector<NewTask> tasks, const AddOptions& options = {}) const;
  // The same for one task. The outcome is added, already_queued or recently_done.
  Result<AddOutcome> add(std::string id, std::string payload, const AddOptions& options = {}) const;
  // add() with a handler; see session/handler.h. The handler gets an error in place of a report
  // only if the client is destroyed.
  void async_add(std::vector<NewTask> tasks, AddOptions options, Handler<AddReport> done) const;

  // The following calls are for operators. They block, and each of their requests waits 5 s at
  // most. Errors: those of a transaction. After unknown_outcome the change may have been made.

  // The names of all queues. It costs one read for each.
  static Result<std::vector<std::string>> names(Store& store);
  Result<TaskQueueStatus> status() const;
  // Up to `limit` tasks in that state. Waiting and retrying tasks come in the order in which they
  // will start. For the next page, pass the `position` of the last task as `after`.
  Result<std::vector<TaskInfo>> list(TaskState state, std::int64_t limit = 1000,
                                     const std::string& after = {}) const;
  // All tasks in that state. On etcd this is much faster than list() for one page after another.
  Result<std::vector<TaskInfo>> list_all(TaskState state) const;
  // The next three fail with not_found if the queue has no such task.
  Result<TaskInfo> find(const std::string& id) const;
  Result<std::string> payload(const std::string& id) const;
  Result<TaskDetails> details(const std::string& id) const;
  // The finished ids that the queue remembers, sorted; see AddOptions::skip_done.
  Result<std::vector<std::string>> done_ids() const;
  Result<bool> is_done(const std::string& id) const;

  // Lets a failed task, or one that pauses before a retry, start next. It keeps its checkpoint, and
  // gets all its attempts anew. Errors: not_found; refused: the task is waiting or running.
  Result<void> retry(const std::string& id) const;
  // The same for all failed tasks. Returns their number.
  Result<std::int64_t> retry_failed() const;
  // Removes the task and its checkpoint, also from a full store. If the task runs, its handle is
  // lost, and another task may start before its worker has noticed that. Errors: not_found.
  Result<void> remove(const std::string& id) const;
  // The same for all tasks in that state. Returns their number.
  Result<std::int64_t> remove_all(TaskState state) const;
  // The same for the tasks in all states. The queue keeps its settings and its finished ids.
  Result<std::int64_t> clear() const;
  // Deletes outdated failure output, which dead workers and workers of release 0.9 leave behind.
  Result<void> remove_stale_output() const;
  // Removes the queue with its settings and its memory of finished ids. Errors: refused: it has
  // tasks or workers.
  Result<void> remove_queue() const;

  // While the queue is paused, no task starts. Running tasks go on, and tasks can be added.
  Result<void> pause() const;
  Result<void> resume() const;
  // Sets how many tasks may run at once; 0: any number. Running tasks go on.
  Result<void> set_limit(std::int64_t limit) const;

  // Blocks until no task is unfinished, and returns that status; look at its `failed`. It keeps
  // waiting while the cluster is unreachable. Errors: cancelled; timed_out; unavailable: the
  // deadline passed without an answer from the cluster; permission_denied.
  Result<TaskQueueStatus> wait(const TaskWaitOptions& options = {}) const;

 private:
  Store* store_;
  std::string name_;
};

}  // namespace conclave
