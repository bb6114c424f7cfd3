#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "conclave/base/result.h"
#include "conclave/runner/supervisor/supervisor.h"
#include "conclave/tasks/task_worker.h"

namespace conclave::runner {

// `conclave checkpoint` reads this variable to find the task attempt under which it runs.
inline constexpr const char* kTaskTokenVariable = "CONCLAVE_TASK_TOKEN";

struct WorkRequest {
  std::string name{};
  TaskWorkerOptions worker{};
  bool until_empty = false;
  Variables environment{};  // extra variables for COMMAND, besides those of its task
  // The number of tasks to run at once. If it is set, COMMAND gets CONCLAVE_TASK_SLOT.
  std::optional<std::int64_t> jobs{};
  std::string placeholder{};  // the text in COMMAND that the task's id replaces (-I), or empty
  bool finishes_on_stop = false;
  bool keeps_errors = false;
  // The worker exits after this many tasks in a row have failed their first attempt. 0 means never.
  std::int64_t exit_after_failures = 0;
};

// Implements `conclave tasks work`: each job runs COMMAND for one task after another, until a
// signal arrives or COMMAND cannot be started. Call this while the process has only one thread.
// Fails if the store refuses a request.
Result<Outcome> work_on_tasks(SupervisorOptions options, const WorkRequest& request);

// Returns true if the cluster is unreachable or its store is full. A worker retries such errors.
bool is_retryable(const Error& error);

}  // namespace conclave::runner
