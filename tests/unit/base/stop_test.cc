#include "conclave/base/stop.h"

#include <chrono>
#include <csignal>
#include <cstdlib>

#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

namespace conclave {
namespace {

// The test's runner may have been started in the background, where SIGINT is ignored.
std::stop_token listen_with_default_signals() {
  std::signal(SIGINT, SIG_DFL);
  std::signal(SIGTERM, SIG_DFL);
  return stop_on_signals();
}

void sleep_until_signal(int signal) {
  const std::stop_token stop = listen_with_default_signals();
  if (stop.stop_requested()) std::_Exit(1);
  ::kill(::getpid(), signal);
  if (sleep_for(std::chrono::hours::max(), stop)) std::_Exit(1);
}

TEST(StopDeathTest, ASignalEndsTheSleepAndOnlyASecondInterruptEndsTheProcess) {
  EXPECT_EXIT((sleep_until_signal(SIGTERM), std::raise(SIGTERM), std::_Exit(7)),
              testing::ExitedWithCode(7), "");
  EXPECT_EXIT((sleep_until_signal(SIGINT), std::_Exit(7)), testing::ExitedWithCode(7), "");
  EXPECT_EXIT((sleep_until_signal(SIGINT), std::raise(SIGINT)), testing::KilledBySignal(SIGINT),
              "");
}

// ThreadSanitizer runs no signal handler in the forked child of a process with threads.
#ifndef __SANITIZE_THREAD__
int signal_that_ends_a_forked_child() {
  listen_with_default_signals();
  if (::fork() == 0) std::_Exit(std::raise(SIGTERM));
  int status = 0;
  ::wait(&status);
  return WTERMSIG(status);
}

TEST(StopDeathTest, AForkedChildCanBeTerminated) {
  EXPECT_EXIT(std::_Exit(signal_that_ends_a_forked_child()), testing::ExitedWithCode(SIGTERM), "");
}
#endif

TEST(Stop, EitherOfTwoTokensFiresTheThird) {
  for (const bool first : {true, false}) {
    const std::stop_source one;
    const std::stop_source other;
    const EitherStop either(one.get_token(), other.get_token());
    EXPECT_TRUE(sleep_for(std::chrono::duration<double>(0.001), either.token()));
    (first ? one : other).request_stop();
    EXPECT_FALSE(sleep_for(std::chrono::hours(1), either.token()));
  }
}

TEST(Stop, ATokenThatCanNoLongerFollowItsSourcesHasFired) {
  const std::stop_token orphan = EitherStop({}, {}).token();
  EXPECT_TRUE(orphan.stop_requested());
}

}  // namespace
}  // namespace conclave
