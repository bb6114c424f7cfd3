#pragma once

#include <optional>
#include <string>

#include "conclave/base/result.h"
#include "conclave/store/executor.h"

namespace conclave::machine {

// Lets a blocking call detect that it runs on the executor's thread, where it would deadlock. That
// happens if a completion handler makes the call. A custom Executor might not recognize its own
// thread, so code that accepts a handler also calls mark_own_thread() on that thread.

inline thread_local const Executor* executor_of_this_thread = nullptr;

inline void mark_own_thread(const Executor& executor) {
  executor_of_this_thread = &executor;
}

inline bool is_own_thread(const Executor& executor) {
  return executor.runs_on_this_thread() || executor_of_this_thread == &executor;
}

// The error that release() or close() returns on the executor's thread, where it must not block.
inline Error background_error(const std::string& what) {
  return {Errc::unknown_outcome, what + " goes on in the background", ErrorReason::would_deadlock};
}

// Replaces timed_out with a would_deadlock error if the wait ended early only because it ran on the
// executor's thread, where it must not block.
template <class T>
Result<T> explain_early_timeout(const Executor& executor, std::optional<Instant> deadline,
                                Result<T> result) {
  const bool is_early = !result && result.error().code == Errc::timed_out &&
                        executor.now() < deadline.value_or(Instant::max());
  if (is_early && is_own_thread(executor)) return own_thread_error();
  return result;
}

}  // namespace conclave::machine
