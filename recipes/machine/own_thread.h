#pragma once

#include "conclave/base/error.h"
#include "conclave/store/executor.h"

namespace conclave::machine {

// Completion handlers run users' code in an executor's tasks, where a blocking call would wait for
// itself. So whatever takes a handler marks the executor's thread, and blocking calls ask first.

inline const Executor*& executor_of_this_thread() {
  thread_local const Executor* executor = nullptr;
  return executor;
}

// Only from a task of `executor`.
inline void mark_own_thread(const Executor& executor) {
  executor_of_this_thread() = &executor;
}

inline bool is_own_thread(const Executor& executor) {
  return executor.runs_on_this_thread() || executor_of_this_thread() == &executor;
}

using conclave::own_thread_error;

}  // namespace conclave::machine
