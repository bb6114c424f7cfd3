#pragma once

#include <cstdint>

#include "conclave/once/job.h"

// Schedules the attempts of a service that runs a job without cron. The schedule continues from the
// job's earlier runs, so that a restart does not start a run early. Times are as in once::Ask.
namespace conclave::once {

// Returns the first scheduled time after `now_ms`. Like decide(), ignores a run with a wrong clock.
inline std::int64_t next_ask_ms(const JobRun& newest, std::int64_t now_ms, std::int64_t every_ms) {
  const std::int64_t age_ms = now_ms - newest.regular_ms;
  if (-age_ms >= 2 * every_ms) return now_ms + every_ms;
  return age_ms < 0 ? newest.regular_ms + every_ms : now_ms + every_ms - age_ms % every_ms;
}

// Whether to wait for next_ask_ms(). A failed run may be retried in the first half of its period.
inline bool is_early(const JobRun& newest, std::int64_t now_ms, std::int64_t every_ms) {
  const std::int64_t age_ms = now_ms - newest.regular_ms;
  if (-age_ms >= 2 * every_ms || age_ms >= every_ms) return false;
  return newest.state == JobRun::State::succeeded || age_ms >= every_ms / 2;
}

}  // namespace conclave::once
