#include "conclave/cli/tasks/batch_progress.h"

#include <chrono>
#include <optional>
#include <vector>

#include <gmock/gmock.h>

namespace conclave::cli {
namespace {

using namespace std::chrono_literals;

TEST(BatchEstimate, UsesOnlyTheTasksThatEndedWhileItWatched) {
  BatchEstimate estimate;
  const Instant start(1h);
  EXPECT_EQ(estimate.time_left({.waiting = 99, .running = 1, .finished = 900}, start),
            std::nullopt);
  EXPECT_EQ(
      estimate.time_left({.waiting = 89, .running = 1, .failed = 2, .finished = 908}, start + 20s),
      180s);
  // More tasks arrive, and nothing ends.
  EXPECT_EQ(
      estimate.time_left({.waiting = 189, .running = 1, .failed = 2, .finished = 908}, start + 20s),
      380s);
}

TEST(BatchEstimate, LeavesOutAPauseAndNeedsNoCount) {
  BatchEstimate estimate;
  const Instant start(1h);
  static_cast<void>(estimate.time_left({.waiting = 20, .workers = 1}, start));
  EXPECT_EQ(estimate.time_left({.waiting = 15, .workers = 1, .paused = true}, start + 1h),
            std::nullopt);
  EXPECT_EQ(estimate.time_left({.waiting = 10, .workers = 1}, start + 1h + 5s), 10s);
}

TEST(BatchProgress, SaysIfTheCountIsUnknown) {
  EXPECT_EQ(progress_line({.waiting = 9, .running = 1, .finished = 10}, 200s, 0),
            "10 of 20 done, 1 running, 0 failed, about 3 min left");
  EXPECT_EQ(progress_line({.waiting = 9, .running = 1}, std::nullopt, 80),
            "done: unknown, 9 waiting, 1 running, 0 failed");
}

TEST(BatchProgress, GivesNoTimeWhileOnlyRetriesAreLeft) {
  EXPECT_EQ(progress_line({.retrying = 30, .finished = 970}, 1s, 0),
            "970 of 1000 done, 0 running, 0 failed, 30 retrying");
}

}  // namespace
}  // namespace conclave::cli
