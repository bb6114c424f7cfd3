#include "conclave/base/os/work_thread.h"

#include <future>
#include <memory>
#include <thread>

#include <gtest/gtest.h>

namespace conclave {
namespace {

TEST(WorkThreadTest, StopFinishesAllJobs) {
  int done = 0;
  WorkThread thread;
  for (int i = 0; i < 100; ++i) thread.run_soon([&done] { ++done; });
  thread.stop();
  EXPECT_EQ(done, 100);
}

TEST(WorkThreadTest, CancelFinishesTheCurrentJobAndFreesTheOthers) {
  const auto waiting = std::make_shared<bool>(false);
  std::promise<void> begun;
  const std::future<void> has_begun = begun.get_future();
  bool is_finished = false;
  WorkThread thread;
  thread.run_soon([&] {
    begun.set_value();
    // A job that is freed at once shows that cancel() has begun.
    for (bool is_kept = true; is_kept; std::this_thread::yield()) {
      const auto later = std::make_shared<int>();
      thread.run_soon([later] {});
      is_kept = later.use_count() > 1;
    }
    is_finished = true;
  });
  thread.run_soon([waiting] { *waiting = true; });
  has_begun.wait();
  thread.cancel();
  EXPECT_TRUE(is_finished);
  EXPECT_FALSE(*waiting);
  EXPECT_EQ(waiting.use_count(), 1);
}

}  // namespace
}  // namespace conclave
