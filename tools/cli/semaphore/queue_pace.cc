#include "conclave/cli/semaphore/queue_pace.h"

#include <algorithm>
#include <utility>

namespace conclave::cli {

void QueuePace::observe(Instant now, std::set<std::string> waiting) {
  constexpr auto kMemory = std::chrono::minutes(10);
  if (!waiting_.empty()) {
    busy_ += now - observed_at_;
    left_ += static_cast<double>(std::ranges::count_if(
        waiting_, [&](const std::string& who) { return !waiting.contains(who); }));
  }
  if (busy_ > kMemory) {
    busy_ /= 2;
    left_ /= 2;
  }
  observed_at_ = now;
  waiting_ = std::move(waiting);
}

std::optional<std::chrono::milliseconds> QueuePace::last_wait() const {
  if (waiting_.empty() || left_ <= 0) return std::nullopt;
  const double for_each = std::chrono::duration<double, std::milli>(busy_).count() / left_;
  return std::chrono::milliseconds(
      static_cast<std::int64_t>(for_each * static_cast<double>(waiting_.size())));
}

}  // namespace conclave::cli
