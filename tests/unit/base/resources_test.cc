#include "conclave/base/os/resources.h"

#include <csignal>
#include <exception>
#include <functional>
#include <new>
#include <stdexcept>
#include <thread>

#include <gtest/gtest.h>

#include "tests/support/shortages.h"

namespace conclave {
namespace {

// GoogleTest would catch the exception, so this ends as the runtime does after an uncaught one.
void run_as_program(const std::function<void()>& body) {
  exit_on_shortage("program");
  try {
    body();
  } catch (...) {
    std::terminate();
  }
}

void start_thread_in_vain() {
  const test::NoThreads none;
  std::thread([] {}).join();
}

TEST(Resources, ALackOfThreadsIsAnErrorThatNamesTheLimit) {
  EXPECT_TRUE(check_spare(3, 3));
  const Result<void> started = try_to_start(start_thread_in_vain);
  ASSERT_FALSE(started);
  EXPECT_EQ(started.error().code, Errc::io);
  EXPECT_TRUE(started.error().message.contains("ulimit -u")) << started.error();
  const test::NoThreads none;
  EXPECT_TRUE(check_spare(0, 3));
  EXPECT_FALSE(check_spare(1, 3));
}

TEST(ResourcesDeathTest, OnlyAShortageEndsAProgramWithoutAnAbort) {
  EXPECT_EXIT(run_as_program(start_thread_in_vain), testing::ExitedWithCode(1),
              "program: cannot start a thread");
  EXPECT_EXIT(run_as_program([] { needed_descriptor(-1); }), testing::ExitedWithCode(1),
              "program: too few file descriptors");
  EXPECT_EXIT(run_as_program([] { throw std::bad_alloc(); }), testing::ExitedWithCode(1),
              "program: out of memory");
  EXPECT_EXIT(run_as_program([] { throw std::logic_error("a bug"); }),
              testing::KilledBySignal(SIGABRT), "a bug");
}

}  // namespace
}  // namespace conclave
