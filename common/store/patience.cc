#include "conclave/store/patience.h"

#include <algorithm>

#include "conclave/base/timeout.h"

namespace conclave {
namespace {

using caller_runs::CallerRunsExecutor;

// A task that runs this long counts as blocked. Under load, short tasks can take almost as long.
constexpr Duration kBlockedAfter = std::chrono::milliseconds(250);
constexpr Duration kOverduePoll = std::chrono::milliseconds(10);

// All destructors together may wait this much longer than a single destructor. The extra time is
// enough for a change of Raft leader.
constexpr Duration kSharedWait = std::chrono::seconds(2);
// A shorter wait without an answer does not count as silence.
constexpr Duration kShortestSilence = std::chrono::milliseconds(200);
// Silence is forgotten after this long, since an idle client would not notice the store's return.
constexpr Duration kSilenceMemory = std::chrono::seconds(3);

bool lasts(const caller_runs::Silence& silence, Instant now) {
  return now < silence.until.load() && silence.answered_at.load() <= silence.since.load();
}

}  // namespace

bool is_blocked(const Executor& executor) {
  const auto* loop = dynamic_cast<const CallerRunsExecutor*>(&executor);
  return loop != nullptr && loop->age_of_running_task() >= kBlockedAfter;
}

Error no_reply_error(const Executor& executor, bool has_begun, bool is_write) {
  const Errc code = has_begun && is_write ? Errc::unknown_outcome : Errc::timed_out;
  if (!is_blocked(executor)) return {code, "the cluster has not answered in time"};
  return {code,
          "the call has timed out, because a callback is blocking the client's loop thread, or "
          "because this host has stalled",
          ErrorReason::loop_blocked};
}

std::optional<Duration> Patience::next_wait(Instant deadline) {
  const Instant now = executor_.now();
  if (now < deadline) {
    noticed_at_.reset();
    return std::min(deadline, now + Timeout::kLongest) - now;
  }
  if (!noticed_at_) noticed_at_ = now;
  if (now - *noticed_at_ >= slack_ || is_blocked(executor_)) return std::nullopt;
  return kOverduePoll;
}

DestructorWait::DestructorWait(Executor& executor, Duration timeout)
    : loop_(dynamic_cast<CallerRunsExecutor*>(&executor)),
      timeout_(timeout),
      began_(executor.now()) {
  if (loop_ == nullptr || !lasts(loop_->silence(), began_)) return;
  const Instant end = loop_->silence().since.load() + timeout + kSharedWait;
  timeout_ = std::clamp(end - began_, Duration(), timeout);
}

DestructorWait::~DestructorWait() {
  if (loop_ == nullptr) return;
  caller_runs::Silence& silence = loop_->silence();
  // An answer that was already on its way may have come during the wait.
  const Instant silent_since = std::max(began_, silence.answered_at.load());
  const Instant now = loop_->now();
  if (now - silent_since < kShortestSilence) return;
  if (!lasts(silence, began_)) silence.since = silent_since;
  silence.until = now + kSilenceMemory;
}

}  // namespace conclave
