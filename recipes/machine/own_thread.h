#pragma once

#include <optional>
#include <string>

#include "conclave/base/result.h"
#include "conclave/store/executor.h"

namespace conclave::machine {

// Completion handlers run users' code in an executor's tasks, where a blocking call would wait for
// itself. So blocking calls ask first. An executor that a user has written may not know its own
// thread, so whatever takes a handler also marks it.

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

// For a call that gives something up. On the executor's thread it begins that, and does not wait.
inline Error background_error(const std::string& what) {
  return {Errc::unknown_outcome, what + " goes on in the background", ErrorReason::would_deadlock};
}

// On the executor's thread a wait ends before its deadline. This names the real cause.
template <class T>
Result<T> explain_early_timeout(const Executor& executor, std::optional<Instant> deadline,
                                Result<T> result) {
  const bool is_early = !result && result.error().code == Errc::timed_out &&
                        executor.now() < deadline.value_or(Instant::max());
  if (is_early && is_own_thread(executor)) return own_thread_error();
  return result;
}

}  // namespace conclave::machine
