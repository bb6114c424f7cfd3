#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/tasks/task_queue.h"

// What `tasks wait` says about a batch. Pure.
namespace conclave::cli {

// Estimates the time that a batch still needs, from the rate at which its tasks have ended so far.
class BatchEstimate {
 public:
  // Takes each reading. Returns nullopt until a task has ended, and while no task can start.
  std::optional<Duration> time_left(const TaskQueueStatus& status, Instant now);

 private:
  std::optional<Instant> began_at_;
  std::int64_t ended_ = 0;  // since then
  TaskQueueStatus last_;
};

// "[####>....] 10 of 20 done, 1 running, 0 failed, about 3 min left"
std::string progress_line(const TaskQueueStatus& status, std::optional<Duration> left,
                          std::size_t columns);
// "19 finished, 1 failed, after a wait of 6 min"
std::string batch_summary(const TaskQueueStatus& status, Duration waited);
// Names the machine on which most of the failed tasks have made their last attempt. Empty if there
// is no such machine.
std::string suspect_machine(const std::vector<TaskInfo>& failed);

}  // namespace conclave::cli
