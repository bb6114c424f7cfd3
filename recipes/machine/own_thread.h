#pragma once

#include <optional>
#include <string>

#include "conclave/base/result.h"
#include "conclave/store/executor.h"

namespace conclave::machine {

// Users' completion handlers run on the executor's thread, where a blocking call would deadlock. So
// each blocking call first checks is_own_thread(). A user's own Executor may not know its thread,
// so code that accepts a handler also calls mark_own_thread() on the executor's thread.

inline thread_local const Executor* executor_of_this_thread = nullptr;

inline void mark_own_thread(const Executor& executor) {
  executor_of_this_thread = &executor;
}

inline bool is_own_thread(const Executor& executor) {
  return executor.runs_on_this_thread() || executor_of_this_thread == &executor;
}

// The error that a release or a close returns on the executor's thread, where it cannot wait.
inline Error background_error(const std::string& what) {
  return {Errc::unknown_outcome, what + " goes on in the background", ErrorReason::would_deadlock};
}

// On the executor's thread, a wait times out at once. This replaces that error with the real cause.
template <class T>
Result<T> explain_early_timeout(const Executor& executor, std::optional<Instant> deadline,
                                Result<T> result) {
  const bool is_early = !result && result.error().code == Errc::timed_out &&
                        executor.now() < deadline.value_or(Instant::max());
  if (is_early && is_own_thread(executor)) return own_thread_error();
  return result;
}

}  // namespace conclave::machine
