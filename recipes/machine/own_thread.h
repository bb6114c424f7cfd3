#pragma once

#include <optional>
#include <string>

#include "conclave/base/result.h"
#include "conclave/store/executor.h"

namespace conclave::machine {

// A blocking call would deadlock on the executor's thread, for example in a completion handler.
// is_own_thread() lets the call detect this. A custom Executor may be unable to tell which thread
// it runs on, so asynchronous calls also record the executor's thread with mark_own_thread().

inline thread_local const Executor* executor_of_this_thread = nullptr;

inline void mark_own_thread(const Executor& executor) {
  executor_of_this_thread = &executor;
}

inline bool is_own_thread(const Executor& executor) {
  return executor.runs_on_this_thread() || executor_of_this_thread == &executor;
}

// release() and close() return this error on the executor's thread, where they cannot wait.
inline Error background_error(const std::string& what) {
  return {Errc::unknown_outcome, what + " goes on in the background", ErrorReason::would_deadlock};
}

// A wait on the executor's thread returns timed_out at once, because that thread must not block.
// This function replaces that misleading error with would_deadlock.
template <class T>
Result<T> explain_early_timeout(const Executor& executor, std::optional<Instant> deadline,
                                Result<T> result) {
  const bool is_early = !result && result.error().code == Errc::timed_out &&
                        executor.now() < deadline.value_or(Instant::max());
  if (is_early && is_own_thread(executor)) return own_thread_error();
  return result;
}

}  // namespace conclave::machine
