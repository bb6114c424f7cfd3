#pragma once

#include <cstdint>

#include "conclave/once/job.h"

// When a service asks that has no crontab line. It keeps to the times of the job's earlier ticks,
// so a restart at an odd time begins no tick early. Times are those of once::Ask.
namespace conclave::once {

// The first regular time after `now_ms`. As in decide(), a tick from a wrong clock does not count.
inline std::int64_t next_ask_ms(const JobRun& newest, std::int64_t now_ms, std::int64_t every_ms) {
  const std::int64_t age_ms = now_ms - newest.regular_ms;
  if (-age_ms >= 2 * every_ms) return now_ms + every_ms;
  return age_ms < 0 ? newest.regular_ms + every_ms : now_ms + every_ms - age_ms % every_ms;
}

// Whether to wait until then. A run without success may be repeated in its period's first half.
inline bool is_early(const JobRun& newest, std::int64_t now_ms, std::int64_t every_ms) {
  const std::int64_t age_ms = now_ms - newest.regular_ms;
  if (-age_ms >= 2 * every_ms || age_ms >= every_ms) return false;
  return newest.state == JobRun::State::succeeded || age_ms >= every_ms / 2;
}

}  // namespace conclave::once
