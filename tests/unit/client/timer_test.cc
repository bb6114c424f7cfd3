#include "conclave/store/timer.h"

#include <chrono>
#include <memory>
#include <string>

#include <gtest/gtest.h>

#include "tests/support/fake_executor.h"

namespace conclave {
namespace {

using namespace std::chrono_literals;

TEST(Timer, RunsOnlyItsLatestTask) {
  test::FakeExecutor executor;
  std::string ran;
  Timer timer;
  timer.set(executor, executor.now() + 1s, [&] { ran += "first"; });
  timer.set(executor, executor.now() + 2s, [&] { ran += timer.is_set() ? "set" : "second"; });
  EXPECT_TRUE(timer.is_set());
  executor.advance(3s);
  EXPECT_EQ(ran, "second");
}

TEST(Timer, ItsTaskMayDestroyItAndOtherTimers) {
  test::FakeExecutor executor;
  std::string ran;
  auto own = std::make_unique<Timer>();
  auto other = std::make_unique<Timer>();
  own->set(executor, executor.now() + 1s, [&, text = std::string(100, 'x')] {
    own.reset();
    other.reset();
    ran += text;
  });
  other->set(executor, executor.now() + 1s, [&] { ran += "other"; });
  executor.advance(1s);
  EXPECT_EQ(ran, std::string(100, 'x'));
  EXPECT_EQ(executor.timers(), 0U);
}

}  // namespace
}  // namespace conclave
