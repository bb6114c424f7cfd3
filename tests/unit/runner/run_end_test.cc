#include "conclave/runner/run_end.h"

#include <cerrno>
#include <csignal>
#include <string>

#include <gtest/gtest.h>
#include <sys/wait.h>

namespace conclave::runner {
namespace {

CommandEnd exited(int status, EndCause cause = EndCause::none, int signal = 0) {
  return {.started = true, .wait_status = W_EXITCODE(status, 0), .cause = cause, .signal = signal};
}
CommandEnd killed(int signal) {
  return {.started = true, .wait_status = W_EXITCODE(0, signal)};
}

// The command has exited by itself, and then its last processes were terminated.
CommandEnd cut_short(int status, int signal = 0) {
  CommandEnd end = exited(status, EndCause::leftovers, signal);
  end.exited_before_signal = true;
  end.is_unfinished = true;
  return end;
}

std::string text_of(const RunResult& result) {
  if (result.is_stopped) return "free, paused";
  return std::string(result.frees ? "free" : "keep") + (result.failure.empty() ? "" : ", failed");
}

// The table of docs/tasks.md.
TEST(RunEnd, OnlyTheTasksOwnFailureUsesAnAttempt) {
  CommandEnd stopped_late = exited(0, EndCause::leftovers, SIGTERM);
  stopped_late.exited_before_signal = true;
  const struct {
    const char* how;
    CommandEnd end;
    const char* result;
    bool ends_worker = false;
  } cases[] = {
      {"succeeds", exited(0), "free"},
      {"succeeds before the signal comes", stopped_late, "free"},
      {"its last processes are terminated", cut_short(0), "free, failed"},
      {"its last processes are stopped", cut_short(0, SIGTERM), "keep"},
      {"fails, and its last processes are stopped", cut_short(3, SIGTERM), "free, failed"},
      {"fails", exited(3), "free, failed"},
      {"kills itself", killed(SIGTERM), "free, failed"},
      {"overtime", exited(0, EndCause::overtime), "free, failed"},
      {"trap, exit 0", exited(0, EndCause::none, SIGTERM), "keep"},
      {"outage", exited(1, EndCause::deadline), "keep"},
      {"outage before its start", {.cause = EndCause::deadline}, "keep"},
      {"not found", {.error_number = ENOENT}, "keep", true},
      {"guardian killed", exited(0, EndCause::abandoned), "free, failed", true},
  };
  for (const auto& each : cases) {
    EXPECT_EQ(text_of(task_result_of(each.end)), each.result) << each.how;
    EXPECT_EQ(ends_worker(each.end), each.ends_worker) << each.how;
  }
}

// The table of docs/semaphore.md.
TEST(RunEnd, EachWayToEndHasItsResult) {
  const struct {
    const char* how;
    CommandEnd end;
    Settled settled;
    int status;
    const char* leased;
    const char* durable;
  } cases[] = {
      {"succeeds", exited(0), Settled::yes, 0, "free", "free"},
      {"leaves processes", exited(0, EndCause::leftovers), Settled::yes, 0, "free", "free"},
      {"they are terminated", cut_short(0), Settled::yes, 124, "free, failed", "keep, failed"},
      {"they are stopped", cut_short(0, SIGTERM), Settled::yes, 143, "free, paused", "keep"},
      {"fails before that", cut_short(3), Settled::yes, 3, "free, failed", "free, failed"},
      {"fails", exited(3), Settled::yes, 3, "free, failed", "free, failed"},
      {"fails as ssh does", exited(255), Settled::yes, 255, "free, failed", "free, failed"},
      {"outage, exit 1", exited(1, EndCause::deadline), Settled::yes, 121, "free, failed", "keep"},
      {"outage, exit 0", exited(0, EndCause::deadline), Settled::yes, 121, "free, failed", "keep"},
      {"lost", exited(0, EndCause::lost), Settled::yes, 121, "free, failed", "keep"},
      {"SIGTERM", killed(SIGTERM), Settled::yes, 143, "free, failed", "keep"},
      {"SIGINT to its child", exited(130), Settled::yes, 130, "free, failed", "keep"},
      {"trap, exit 0", exited(0, EndCause::none, SIGTERM), Settled::yes, 0, "free, paused", "keep"},
      {"trap, exit 1", exited(1, EndCause::none, SIGHUP), Settled::yes, 1, "free, failed", "keep"},
      {"out of memory", killed(SIGKILL), Settled::yes, 137, "free, failed", "keep, failed"},
      {"its child is", exited(137), Settled::yes, 137, "free, failed", "keep, failed"},
      {"crashes", killed(SIGSEGV), Settled::yes, 139, "free, failed", "keep, failed"},
      {"not found", {.error_number = ENOENT}, Settled::yes, 127, "free, failed", "keep, failed"},
      {"no program", {.error_number = EACCES}, Settled::yes, 126, "free, failed", "keep, failed"},
      {"overtime", exited(0, EndCause::overtime), Settled::yes, 124, "free, failed",
       "keep, failed"},
      {"guardian", exited(0, EndCause::abandoned), Settled::yes, 1, "free, failed", "keep, failed"},
      {"signal in --until", exited(0), Settled::interrupted, 0, "free, failed", "keep"},
      {"outage in --until", exited(0), Settled::lost, 0, "free, failed", "keep"},
      {"no --until", exited(0), Settled::check_cannot_run, 0, "free, failed", "keep, failed"},
  };
  for (const auto& each : cases) {
    SCOPED_TRACE(each.how);
    EXPECT_FALSE(came_too_late(each.end));
    EXPECT_EQ(report_of(each.end, "./upgrade", "").outcome.status, each.status);
    EXPECT_EQ(text_of(result_of({each.end, false, each.settled})), each.leased);
    EXPECT_EQ(text_of(result_of({each.end, true, each.settled})), each.durable);
  }
  EXPECT_TRUE(came_too_late({.cause = EndCause::deadline}));
}

TEST(RunEnd, WorkThatWasStoppedDoesNotExitWithZero) {
  const auto outcome = [](const CommandEnd& end) {
    return outcome_of_work(end, report_of(end, "./job", "").outcome);
  };
  EXPECT_EQ(outcome(exited(0, EndCause::none, SIGTERM)).signal, SIGTERM);
  EXPECT_EQ(outcome(exited(3, EndCause::none, SIGTERM)).status, 3);
  CommandEnd finished = exited(0, EndCause::leftovers, SIGTERM);
  finished.exited_before_signal = true;
  EXPECT_EQ(outcome(finished).status, 0);
}

}  // namespace
}  // namespace conclave::runner
