#include "conclave/session/claim_wait.h"

#include <utility>

#include "conclave/session/await.h"

namespace conclave::session {

Result<void> wait_for(const std::shared_ptr<Claim>& claim, const ClaimWait& options) {
  Executor& executor = claim->executor();
  if (!executor.runs_here()) return forked_child_error();
  const auto completion = std::make_shared<Completion<Result<void>>>();
  const Instant started = executor.now();
  executor.post([claim, completion] {
    claim->start([completion](Result<void> result) { completion->set(std::move(result)); },
                 [completion] { completion->nudge(); });
  });
  const std::stop_callback on_stop(
      options.stop, [claim, &executor] { executor.post([claim] { claim->cancel(); }); });
  if (options.on_status) {
    // The first nudge says that somebody else comes first.
    bool waiting = false;
    while (!completion->wait_for(waiting ? options.status_interval : std::chrono::hours(1))) {
      waiting = true;
      options.on_status(executor.now() - started);
    }
  }
  return completion->wait();
}

Result<void> release(const std::shared_ptr<Claim>& claim, Duration timeout) {
  Executor& executor = claim->executor();
  return await<Result<void>>(executor, [claim, timeout, &executor](Claim::Done done) {
    claim->release(executor.now() + timeout, std::move(done));
  });
}

}  // namespace conclave::session
