#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/session/fence.h"

// Detects that a caller is waiting for a lock or a permit that it holds itself.
namespace conclave::session {

class SessionSource;

// Returns `acquire(options)`, where `options` are AcquireOptions or PermitOptions. If the wait has
// no deadline, `refusal_of(status)` is called for each progress report. It returns an error if the
// caller is blocked by its own hold, and the wait then ends with that error.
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

// These track the locks that this thread took with Mutex::lock() and the like, or through a
// RecursiveMutex. Other Locks are not tracked, because they may have moved to another thread.
void note_thread_hold(const std::string& name, Guard held);
void forget_thread_hold(const std::string& name, const Guard& held);
std::vector<Guard> thread_holds_of(const std::vector<std::string>& names);

struct ThreadHold {
  Guard guard;
  // The other fields are set only for a recursive lock.
  std::shared_ptr<SessionSource> source{};
  std::shared_ptr<Claim> claim{};
  std::int64_t levels = 0;
};
// Keyed by the thread's number and the lock's name.
using ThreadHoldMap = std::multimap<std::pair<std::uint64_t, std::string>, ThreadHold>;

// One acquisition of a recursive lock. Any thread may call the methods.
class Level {
 public:
  // Counts one more recursive acquisition of `name`. If the thread lacks it, `queue_up` locks it.
  static Result<std::shared_ptr<Level>> enter(
      const std::shared_ptr<SessionSource>& source, const std::string& name,
      const std::function<Result<std::shared_ptr<Claim>>()>& queue_up);
  // Call enter() instead. The constructor is public only for std::make_shared.
  explicit Level(ThreadHoldMap::iterator hold);

  const std::shared_ptr<Claim>& claim() const { return claim_; }
  // Returns true if other levels remain. Otherwise the caller has to release the claim. Repeated
  // calls change nothing, and return the same result.
  bool leave();
  bool has_left() const { return has_left_; }

 private:
  const ThreadHoldMap::iterator hold_;
  const std::shared_ptr<Claim> claim_;
  std::atomic<bool> has_left_ = false;
  bool was_last_ = false;
};

Error own_lock_error(const std::string& name);

}  // namespace conclave::session
