#include "conclave/runner/rollout/rollout_run.h"

#include <cerrno>
#include <csignal>

#include <gtest/gtest.h>
#include <sys/wait.h>

#include "conclave/rollout/stored/entries.h"

namespace conclave::runner {
namespace {

using HostPhase = RolloutRun::Phase;
using HostResult = RolloutResult::Kind;

CommandEnd host_exit(int status, int signal = 0) {
  return {.started = true, .wait_status = W_EXITCODE(status, 0), .signal = signal};
}

RolloutPermit permit_of(const std::string& version, std::int64_t round) {
  return rollout::SavedPermit{{.id = "a", .version = version, .token = "t", .round = round},
                              {.round = round}}
      .permit(false);
}

RolloutRun run_after(const CommandEnd& end, bool reboots) {
  RolloutRun run{.permit = permit_of("v1", 1).saved,
                 .version = "v1",
                 .machine_id = "m",
                 .needs_reboot = reboots};
  run.begin_command({"first", 0});
  run.end_command(end, {"first", 1000});
  return run;
}

TEST(RolloutRun, OnlyTheCommandsOwnEndFreesThePermit) {
  EXPECT_EQ(run_after(host_exit(0), false).phase, HostPhase::checking);
  EXPECT_EQ(run_after(host_exit(3), false).result.kind, HostResult::failure);
  EXPECT_EQ(run_after(host_exit(128 + SIGKILL), false).result.kind, HostResult::broken);
  for (const int status : {0, 1, kNotNowStatus}) {
    EXPECT_EQ(run_after(host_exit(status, SIGTERM), false).phase, HostPhase::working);
  }
  for (const bool reboots : {false, true}) {
    EXPECT_EQ(run_after(host_exit(kNotNowStatus), reboots).result.kind, HostResult::postponed);
    const RolloutRun missing = run_after({.error_number = ENOENT}, reboots);
    EXPECT_EQ(missing.phase, HostPhase::ending);
    EXPECT_EQ(missing.result.kind, HostResult::broken);
  }
}

TEST(RolloutRun, ACommandThatSucceedsOrIsInterruptedWaitsForTheBoot) {
  for (const CommandEnd& end : {host_exit(0), host_exit(1, SIGTERM), host_exit(128 + SIGTERM),
                                host_exit(kNotNowStatus, SIGTERM)}) {
    for (const bool has_checkpoint : {false, true}) {
      RolloutRun run = run_after(end, true);
      run.resume({"first", 2000}, has_checkpoint);
      EXPECT_EQ(run.phase, HostPhase::rebooting);
      run.resume({"second", 0}, has_checkpoint);
      EXPECT_EQ(run.phase, has_checkpoint ? HostPhase::working : HostPhase::checking);
      if (has_checkpoint) run.end_command(host_exit(0), {"second", 5});
      EXPECT_EQ(run.phase, HostPhase::checking);
      run.end_check(Settled::interrupted);
      EXPECT_EQ(run.phase, HostPhase::checking);
      run.end_check(Settled::yes);
      EXPECT_EQ(run.result, RolloutResult{});
    }
  }
}

TEST(RolloutRun, AMachineThatGoesDownUnderItsCommandHasRebooted) {
  for (const bool reboots : {false, true}) {
    RolloutRun run{.needs_reboot = reboots};
    run.begin_command({"first", 0});
    run.resume({"second", 0}, false);
    EXPECT_EQ(run.phase, reboots ? HostPhase::checking : HostPhase::working);
  }
}

TEST(RolloutRun, AFailureWithoutARebootCountsAndALaterBootDoesNotUndoIt) {
  const Boot later{"first", 1000 + kShutdownMax.count()};
  RolloutRun good = run_after(host_exit(0), true);
  good.resume(later, false);
  EXPECT_EQ(good.phase, HostPhase::rebooting);
  RolloutRun bad = run_after(host_exit(1), true);
  EXPECT_EQ(bad.phase, HostPhase::ending);
  bad.blame_shutdown();
  bad.resume(later, false);
  bad.resume({"second", 0}, false);
  EXPECT_EQ(bad.phase, HostPhase::ending);
  EXPECT_EQ(bad.result.kind, HostResult::broken);
  bad.recorded();
  bad.resume({"third", 0}, false);
  EXPECT_EQ(bad.phase, HostPhase::working);
  EXPECT_TRUE(bad.needs_reboot);
}

TEST(RolloutRun, WithoutADeadlineTheWaitForABootEndsAfterADay) {
  constexpr std::int64_t kDayMs = 86'400'000;
  for (const std::int64_t deadline_ms : {0, 1}) {
    RolloutRun run = run_after(host_exit(0), true);
    run.permit =
        rollout::SavedPermit{{.id = "a", .token = "t", .round = 1, .deadline_ms = deadline_ms},
                             {.round = 1}}
            .permit(false)
            .saved;
    run.resume({"first", kDayMs}, false);
    EXPECT_EQ(run.phase, HostPhase::rebooting);
    run.resume({"first", kDayMs + 1000}, false);
    EXPECT_EQ(run.result.kind, deadline_ms == 0 ? HostResult::broken : HostResult::success);
  }
}

TEST(RolloutRun, ACheckpointServesOnlyAnotherTryOfItsVersion) {
  RolloutRun run = run_after(host_exit(1), false);
  EXPECT_TRUE(run.leaves_checkpoint_for("v1"));
  EXPECT_FALSE(run.leaves_checkpoint_for("v2"));
  run.version.clear();
  EXPECT_FALSE(run.leaves_checkpoint_for(""));
  EXPECT_FALSE(run_after(host_exit(0), false).leaves_checkpoint_for("v1"));
}

TEST(RolloutRun, AnotherTryNeedsARebootUnlessItGoesOnFromACheckpointAfterOne) {
  RolloutRun run = run_after(host_exit(0), true);
  EXPECT_TRUE(run.successor({}, "m", true, true).needs_reboot);
  run.resume({"second", 0}, true);
  run = RolloutRun::decode(run.encode()).value();
  EXPECT_TRUE(run.successor({}, "m", true, false).needs_reboot);
  EXPECT_FALSE(run.successor({}, "m", true, true).successor({}, "m", true, true).needs_reboot);
}

TEST(RolloutRun, ASuccessThatTheStoreHasForgottenIsNotRepeated) {
  const auto next_phase = [](const std::string& version, HostResult kind, std::int64_t round) {
    const RolloutRun run{
        .permit = permit_of(version, 1).saved, .phase = HostPhase::ended, .result = {kind}};
    return run.successor(permit_of(version, round), "m", true, false).phase;
  };
  EXPECT_EQ(next_phase("v1", HostResult::success, 1), HostPhase::ending);
  EXPECT_EQ(next_phase("v1", HostResult::success, 2), HostPhase::working);
  EXPECT_EQ(next_phase("v1", HostResult::postponed, 1), HostPhase::working);
  EXPECT_EQ(next_phase("", HostResult::success, 1), HostPhase::working);
}

TEST(RolloutRun, ACommandThatCannotStartHasNotBegun) {
  EXPECT_EQ(run_after({.error_number = ENOENT}, false).starts, 0);
  EXPECT_EQ(run_after(host_exit(128 + SIGKILL), false).starts, 1);
}

TEST(RolloutRun, NoPartOfItsTextPassesForTheWhole) {
  const std::string text = run_after(host_exit(1), true).encode();
  EXPECT_EQ(RolloutRun::decode(text).value().encode(), text);
  for (std::size_t size = 0; size < text.size(); ++size) {
    EXPECT_FALSE(RolloutRun::decode(text.substr(0, size))) << size;
  }
}

}  // namespace
}  // namespace conclave::runner
