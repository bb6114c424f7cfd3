#pragma once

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
};

// The policy of `conclave tasks work`: runs COMMAND for one task after another, until a signal
// comes or COMMAND cannot be started. Call it while the process has one thread. Errors: the store's
// refusals.
Result<Outcome> work_on_tasks(SupervisorOptions options, const WorkRequest& request);

// Whether the cluster is unreachable or its store is full, which a task waits out.
bool may_pass(const Error& error);

}  // namespace conclave::runner
