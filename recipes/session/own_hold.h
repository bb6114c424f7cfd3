#pragma once

#include <optional>
#include <stop_token>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/session/fence.h"

// Nobody waits for ever for a hold of their own.
namespace conclave::session {

// Returns `acquire(options)`, where `options` are AcquireOptions or PermitOptions. If the wait has
// no deadline, `refusal_of(status)` sees each of its reports. It returns an error if the caller is
// in its own way, and nullopt otherwise. The wait then ends with that error.
template <class Options, class Refusal, class Acquire>
std::invoke_result_t<Acquire, const Options&> acquire_unless_own(Options options,
                                                                 Refusal refusal_of,
                                                                 Acquire acquire) {
  if (options.deadline) return acquire(options);
  std::stop_source stop;
  const std::stop_callback on_stop(std::exchange(options.stop, stop.get_token()),
                                   [&stop] { stop.request_stop(); });
  std::optional<Error> refusal;
  options.on_wait = [&, tell = options.on_wait](const auto& status) {
    if (!refusal) refusal = refusal_of(status);
    if (refusal) {
      stop.request_stop();
    } else if (tell) {
      tell(status);
    }
  };
  auto acquired = acquire(options);
  if (!acquired && refusal) return *std::move(refusal);
  return acquired;
}

// The locks that this thread has taken with the calls of std, such as Mutex::lock(). Only this
// thread can unlock them. A Lock is not among them, because it may have moved to another thread.
void note_thread_hold(Guard held);
void forget_thread_hold(const std::string& key, Fence fence);
std::vector<Guard> thread_holds_of(const std::vector<std::string>& names);

Error own_lock_error(const std::string& name);

}  // namespace conclave::session
