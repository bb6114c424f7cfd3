#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <span>
#include <string>
#include <utility>

#include "conclave/tasks/entries.h"

namespace conclave::tasks {

using namespace std::chrono_literals;

// Slows down a worker whose tasks keep failing, because a broken host would quickly use up the
// attempts of good tasks. The worker never stops, as the tasks may be at fault. No I/O is done.
struct Restraint {
  // An idle worker normally takes a task within this time, so we wait no longer for other workers.
  static constexpr Duration kTimeToTake = 2s;

  void on_end(bool has_failed, Instant now) {
    failures = has_failed ? failures + 1 : 0;
    ended_at = now;
  }

  // Records whether other workers are active. `started` has the keys in started/, and `due` is the
  // key of the first due retry, or "". Workers that were busy at the last call still count as busy.
  void look(std::span<const KeyValue> started, const std::string& due, Instant now) {
    if (std::exchange(first_due, due) != due) retries_move_until = now + kTimeToTake;
    const bool are_busy = std::ranges::any_of(started, [this](const KeyValue& kv) {
      return name_of_worker(Record::of(kv).worker) != self;
    });
    if (std::exchange(saw_others_busy, are_busy) || are_busy) others_busy_until = now + kTimeToTake;
  }

  // Returns the remaining pause. It is long only while other workers are busy, or it would just
  // delay the batch. A lone worker pauses only three times, to let other workers start up.
  Duration pause_left(std::span<const KeyValue> workers, Instant now) const {
    const bool is_alone = std::ranges::all_of(workers, [this](const KeyValue& kv) {
      const auto worker = HolderInfo::decode(kv.value);
      return worker && name_of_worker(*worker) == self;
    });
    if (failures < 3 || (failures > 5 && is_alone && now >= others_busy_until)) return {};
    const Duration longest = now < others_busy_until ? 5min : std::min<Duration>(retry_pause, 1s);
    return ended_at + std::min<Duration>(250ms * doubling(3), longest) - now;
  }

  // Whether to leave a due retry to one of the other `workers`, which are the keys in worker/.
  bool leaves(const Record& retry, std::span<const KeyValue> workers, Instant now,
              std::int64_t wall_ms) const {
    if (now >= std::max(others_busy_until, retries_move_until)) return false;
    if (wall_ms - retry.due_ms() >= 1min * doubling(0) / 1ms) return false;
    return std::ranges::any_of(workers, [&](const KeyValue& kv) {
      const auto other = HolderInfo::decode(kv.value);
      return other && nearness(retry, name_of_worker(*other)) < nearness(retry, self);
    });
  }

  // Returns 2 if the task has failed on `worker`, 1 if elsewhere on the same host, and otherwise 0.
  static int nearness(const Record& task, const std::string& worker) {
    const std::string host = worker.substr(0, worker.rfind(':') + 1);
    if (std::ranges::count(task.failed_by, worker) > 0) return 2;
    const auto is_here = [&host](const std::string& one) { return one.starts_with(host); };
    return std::ranges::any_of(task.failed_by, is_here) ? 1 : 0;
  }
  std::int64_t doubling(int from) const { return 1 << std::min<std::int64_t>(failures - from, 11); }

  std::string self{};
  Duration retry_pause{};
  std::int64_t failures = 0;  // the number of consecutive failed attempts
  Instant ended_at{};         // when the latest attempt ended
  std::string first_due{};    // the first due retry; it changes while workers take retries
  Instant retries_move_until = Instant::min();
  bool saw_others_busy = false;
  Instant others_busy_until = Instant::min();
};

}  // namespace conclave::tasks
