#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "conclave/base/clock.h"
#include "conclave/tasks/task_queue.h"

namespace conclave::cli {

// Estimates the time that a batch still needs, from the rate at which its tasks have ended so far.
class BatchEstimate {
 public:
  // Call this with each new status. Returns nullopt until the first task has ended, and while the
  // queue is paused or has no worker.
  std::optional<Duration> time_left(const TaskQueueStatus& status, Instant now);

 private:
  std::optional<Instant> began_at_;
  std::int64_t ended_ = 0;  // the number of tasks that have ended since began_at_
  TaskQueueStatus last_;
};

// Returns a line such as "[####>....] 10 of 20 done, 1 running, 0 failed, about 3 min left".
std::string progress_line(const TaskQueueStatus& status, std::optional<Duration> left,
                          std::size_t columns);
// Returns a text such as "19 finished, 1 failed, after a wait of 6 min".
std::string batch_summary(const TaskQueueStatus& status, Duration waited);

}  // namespace conclave::cli
