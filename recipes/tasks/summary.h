#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "conclave/base/text/display.h"
#include "conclave/base/text/key_namespace.h"
#include "conclave/session/key_roots.h"
#include "conclave/session/store_calls.h"
#include "conclave/session/summary.h"
#include "conclave/tasks/batch.h"
#include "conclave/tasks/entries.h"
#include "conclave/tasks/task_queue.h"

namespace conclave {

// A queue's counts, and a sample of its tasks. The record stays small however long the queue is.
struct TaskQueueRecord {
  static constexpr std::int64_t kSampleSize = 50;
  // If more tasks than this have failed, sorting is too slow, so `failed` may not hold the newest.
  static constexpr std::int64_t kSortedMax = 10'000;

  TaskQueueStatus status{};
  std::vector<TaskInfo> running{};
  std::vector<TaskInfo> retrying{};
  std::vector<TaskInfo> failed{};
  // Failures before this batch, or nullopt if unknown.
  std::optional<std::int64_t> failed_earlier = 0;
  // Maps the id of each task in `failed` to the revision at which it failed. The console uses this
  // to refuse a retry if the task has failed again since the page showed it.
  std::map<std::string, std::int64_t> failed_at{};

  // Includes retrying and abandoned tasks, because to an operator they are all waiting to run.
  std::int64_t waiting() const { return status.unfinished() - status.running; }
  bool lacks_worker() const { return waiting() > 0 && !status.has_worker() && !status.paused; }
};

inline std::string counted_tasks(std::int64_t count) {
  return std::to_string(count) + (count == 1 ? " task" : " tasks");
}

inline std::string task_counts_text(const TaskQueueStatus& status) {
  return std::to_string(TaskQueueRecord{status}.waiting()) + " waiting, " +
         std::to_string(status.running) + " running, " + std::to_string(status.failed) +
         " failed; " + std::to_string(status.workers) +
         (status.workers == 1 ? " worker" : " workers") +
         (status.limit > 0 ? ", limit " + std::to_string(status.limit) : "") +
         (status.paused ? ", paused" : "");
}

inline summary::Summary summarize(const std::string& name, TaskQueueRecord queue) {
  const TaskQueueStatus& status = queue.status;
  summary::Summary out{.line = {task_counts_text(status)},
                       .fields = {{"waiting", queue.waiting()},
                                  {"running", status.running},
                                  {"failed", status.failed},
                                  {"workers", status.workers},
                                  {"limit", status.limit},
                                  {"paused", status.paused}},
                       .gauges = {queue.waiting(), status.running, status.failed, status.workers,
                                  status.paused ? 1 : 0}};
  if (status.failed > 0) {
    out.problem("failed", "has set aside " + counted_tasks(status.failed) + " as failed; see " +
                              advised_command("tasks list", {name}, {{"--state", "failed"}}));
    for (const TaskInfo& task : queue.failed) out.add_subject(task.id);
    // Include the count, so that a silenced alert fires again if a task outside the sample fails.
    if (status.failed > TaskQueueRecord::kSampleSize) {
      out.findings.back().subjects.push_back(counted_tasks(status.failed));
      out.add_origin("the number of failed tasks", status.failed);
    }
    out.findings.back().began_at = queue.failed_at;
  }
  if (queue.lacks_worker()) {
    out.problem("no_worker", "has " + counted_tasks(queue.waiting()) + " waiting, and no worker");
  }
  if (status.paused) out.notice("paused", "is paused");
  out.state = std::move(queue);
  return out;
}

inline Result<TaskQueueStatus> existing_queue_status(const TaskQueue& queue) {
  Result<TaskQueueStatus> status = queue.status();
  if (!status || status->exists) return status;
  return Error{Errc::not_found, "there is no queue " + printable(queue.name())};
}

// Returns nullopt if a read fails.
inline std::optional<std::int64_t> count_earlier_failures(Store& store, const tasks::Keys& keys) {
  const Result<GetResult> start = session::read(store, {.key = tasks::mark_key(keys)});
  if (!start || start->kvs.empty()) return start ? std::optional(0) : std::nullopt;
  Get earlier = read_prefix(keys.failed());
  earlier.keys_only = true;
  earlier.max_mod_revision = start->kvs.front().mod_revision;
  const Result<GetResult> read = session::read(store, std::move(earlier));
  return read ? std::optional(std::ssize(read->kvs)) : std::nullopt;
}

inline Result<TaskQueueRecord> read_task_queue(Store& store, const std::string& name,
                                               std::int64_t sample_size) {
  const TaskQueue queue(store, name);
  const Result<TaskQueueStatus> status = existing_queue_status(queue);
  if (!status) return status.error();
  TaskQueueRecord record{*status};
  for (const auto& [state, count, sample] :
       {std::tuple(TaskState::running, status->running + status->abandoned, &record.running),
        std::tuple(TaskState::retrying, status->retrying, &record.retrying)}) {
    if (count == 0) continue;
    auto listed = queue.list(state, sample_size);
    if (!listed) return listed.error();
    *sample = *std::move(listed);
  }
  if (status->failed > 0) {
    Get sample = read_prefix(tasks::Keys(name).failed());
    sample.limit = sample_size;
    if (status->failed > sample.limit && status->failed <= TaskQueueRecord::kSortedMax) {
      sample.sort_target = SortTarget::mod_revision;
      sample.sort_order = SortOrder::descending;
    }
    const Result<GetResult> failed = session::read(store, std::move(sample));
    if (!failed) return failed.error();
    for (const KeyValue& kv : failed->kvs) {
      record.failed.push_back(tasks::info_of(tasks::Record::of(kv)));
      record.failed_at[record.failed.back().id] = kv.mod_revision;
    }
    record.failed_earlier = status->failed <= TaskQueueRecord::kSortedMax
                                ? count_earlier_failures(store, tasks::Keys(name))
                                : std::nullopt;
  }
  return record;
}

inline Result<summary::Summary> read_task_queue_summary(Store& store, const std::string& name,
                                                        const summary::Summary* /*earlier*/,
                                                        std::int64_t /*now_ms*/) {
  Result<TaskQueueRecord> queue = read_task_queue(store, name, TaskQueueRecord::kSampleSize);
  if (!queue) return queue.error();
  return summarize(name, *std::move(queue));
}

inline constexpr summary::Gauge kTaskQueueGauges[] = {
    {"conclave_queue_waiting_tasks", "Tasks that wait for their first or a further attempt."},
    {"conclave_queue_running_tasks", "Tasks that a worker has taken."},
    {"conclave_queue_failed_tasks", "Tasks that were set aside after their last attempt."},
    {"conclave_queue_workers", "Workers, busy or idle."},
    {"conclave_queue_paused", "1 while no task may start."}};

inline constexpr summary::Recipe kTaskQueueRecipe{
    .plural = "queues",
    .root = roots::kTasks,
    .prefixes_of = [](std::string_view name) { return std::vector{tasks::Keys(name).root()}; },
    .gauges = kTaskQueueGauges,
    .read = read_task_queue_summary,
    .names = TaskQueue::names,
    .is_polled = true};

}  // namespace conclave
