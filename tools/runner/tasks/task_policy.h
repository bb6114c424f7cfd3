#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "conclave/base/result.h"
#include "conclave/runner/supervisor/supervisor.h"
#include "conclave/tasks/task_worker.h"

namespace conclave::runner {

// How `conclave checkpoint` finds the attempt that it is a part of.
inline constexpr const char* kTaskTokenVariable = "CONCLAVE_TASK_TOKEN";

struct WorkRequest {
  std::string name{};
  TaskWorkerOptions worker{};
  bool until_empty = false;
  Variables environment{};  // for COMMAND, beside the variables of its task
  // How many tasks run at once. If it is given, COMMAND gets CONCLAVE_TASK_SLOT.
  std::optional<std::int64_t> jobs{};
  std::string placeholder{};  // see placeholder.h; empty: none
  bool finishes_on_stop = false;
  bool keeps_errors = false;
  std::int64_t exit_after_failures = 0;  // of first attempts in a row; 0: never
};

// The policy of `conclave tasks work`: each job runs COMMAND for one task after another, until a
// signal comes or COMMAND cannot be started. Call it while the process has one thread. Errors: the
// store's refusals.
Result<Outcome> work_on_tasks(SupervisorOptions options, const WorkRequest& request);

// Whether the cluster is unreachable or its store is full, which a task waits out.
bool is_retryable(const Error& error);

}  // namespace conclave::runner
