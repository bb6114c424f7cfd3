#include "conclave/session/turn/claim_wait.h"

#include <algorithm>
#include <atomic>
#include <utility>

#include "conclave/session/await.h"
#include "conclave/session/turn/async_wait.h"

namespace conclave::session {

Duration status_lifetime(std::int64_t keys) {
  constexpr std::int64_t kShortQueue = 64;
  if (keys <= kShortQueue) return Duration(0);
  return std::min<Duration>(keys * std::chrono::milliseconds(100), std::chrono::minutes(10));
}

Duration status_pause(Timeout interval) {
  return std::max<Duration>(interval.length(), std::chrono::milliseconds(1));
}

Result<void> wait_for(const std::shared_ptr<Claim>& claim, const ClaimWait& options) {
  Executor& executor = claim->executor();
  if (!executor.runs_here()) return forked_child_error();
  if (machine::is_own_thread(executor)) return machine::own_thread_error();
  const auto completion = std::make_shared<InlineReply<Result<void>>>(executor);
  const Instant started = executor.now();
  const auto moved = std::make_shared<std::atomic<bool>>(false);
  const bool tells = options.on_status != nullptr;
  caller_runs::run_or_post(claim->store(), [claim, completion, moved, tells] {
    claim->start([completion](Result<void> result) { completion->set(std::move(result)); },
                 [completion, moved, tells] {
                   if (!tells) return;
                   *moved = true;
                   completion->nudge();
                 });
  });
  const std::stop_callback on_stop(options.stop, [claim, &executor] {
    caller_runs::post_to_own_thread(executor, [claim] { claim->cancel(); });
  });
  if (options.on_status) {
    // The first nudge says that somebody else comes first.
    bool waiting = false;
    Instant stale_at = Instant::min();
    while (!completion->wait_for(waiting ? status_pause(options.status_interval)
                                         : Timeout::kLongest)) {
      waiting = true;
      const Instant now = executor.now();
      const bool stale = moved->exchange(false) || now >= stale_at;
      const std::int64_t keys = options.on_status(now - started, stale);
      if (stale) stale_at = now + status_lifetime(keys);
    }
  }
  return completion->wait();
}

Result<void> release(const std::shared_ptr<Claim>& claim, Duration timeout) {
  // As when a handle is destroyed after its release().
  if (claim->is_released()) return {};
  Executor& executor = claim->executor();
  if (machine::is_own_thread(executor)) {
    async_release(claim, timeout, [](const Result<void>&) {});
    return machine::background_error("the release");
  }
  return await_inline<Result<void>>(claim->store(), [claim, timeout](Claim::Done done) {
    claim->release(claim->executor().now() + timeout, std::move(done));
  });
}

}  // namespace conclave::session
