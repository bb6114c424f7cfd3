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
  return executor_of_this_thread() == &executor;
}

inline Error own_thread_error() {
  return {Errc::invalid_argument,
          "a blocking call on the client's own thread would wait for itself: make it on another "
          "thread, or use its form with a completion handler"};
}

}  // namespace conclave::machine
