#include "conclave/runner/rollout/rollout_host.h"

#include <csignal>
#include <optional>
#include <string>

#include <gtest/gtest.h>
#include <sys/wait.h>

#include "conclave/rollout/stored/host_reports.h"

#include "tests/sim/recipes/model_disk.h"

namespace conclave::runner {
namespace {

class StoppedClock final : public Executor {
 public:
  Instant time{};

  Instant now() const override { return time; }
  std::int64_t wall_clock_ms() const override { return 0; }
  void post(Task /*task*/) override {}
  TimerId run_at(Instant /*when*/, Task /*task*/) override { return 0; }
  void cancel(TimerId /*timer*/) override {}
};

// The ends of a run that the simulation does not judge: exit statuses, signals and a full disk.
class RolloutHostTest : public testing::Test {
 protected:
  using Step = RolloutHostMachine::Step;
  using Reboot = RolloutHostMachine::Reboot;

  Step start_process() {
    const auto say = [this](const std::string& line) { said_ += line + "\n"; };
    host_.emplace(Host{disk_, clock_, say, say}, options_, boot_id_);
    return host().start(RolloutHostMachine::load(disk_, options_).value());
  }
  RolloutHostMachine& host() { return host_.value(); }
  Step admit(const std::string& version, int signal = 0) {
    const rollout::SavedPermit permit{
        {.id = "a", .version = version, .token = "t", .round = 1, .deadline_ms = deadline_ms_},
        {.round = 1}};
    return host().on_admission(RolloutAdmission{permit.permit(false)}, signal);
  }
  Step end_command(int status) {
    const CommandEnd end{.started = true, .wait_status = W_EXITCODE(status, 0)};
    return host().on_command_end(end, {.status = status}, false);
  }
  void begin_work(const std::string& version) {
    ASSERT_EQ(start_process(), Step::acquire);
    ASSERT_EQ(admit(version), Step::run_command);
  }

  Step end_command_before_signal() {
    return host().on_command_end({.started = true, .signal = SIGTERM, .exited_before_signal = true},
                                 {}, false);
  }
  // The command fails under --reboot, and a later process finds the permit given back to it.
  void retry_reboot(const std::string& version) {
    options_.reboots = true;
    begin_work(version);
    ASSERT_EQ(end_command(1), Step::await_shutdown);
    ASSERT_EQ(host().on_shutdown(false), Step::record);
    ASSERT_EQ(host().on_recorded({}, 0), Step::exit);
    ASSERT_EQ(start_process(), Step::confirm);
  }

  Step resume() {
    const Step first = start_process();
    return first == Step::confirm ? host().on_confirmed({}, 0) : first;
  }
  void ask_for_two_reboots() {
    options_.reboots_if_needed = true;
    begin_work("v1");
    ASSERT_EQ(end_command(0), Step::reboot);
    // The first shutdown kills the process, and tries that have asked for nothing do not count.
    for (const Reboot reboot : {Reboot::interrupted, Reboot::interrupted, Reboot::begun}) {
      ASSERT_EQ(resume(), Step::reboot);
      ASSERT_EQ(host().on_reboot(reboot, 0, false), Step::exit);
    }
  }

  const RolloutRun going_down_{.phase = RolloutRun::Phase::rebooting, .boot = {.id = "boot"}};
  const Error away_{Errc::unavailable, "no answer"};
  RolloutHostOptions options_{.rollout = "r", .request = {.id = "a", .machine = "m"}};
  sim::ModelDisk disk_;
  StoppedClock clock_;
  std::string boot_id_ = "boot";
  std::int64_t deadline_ms_ = 0;
  std::string said_;
  std::optional<RolloutHostMachine> host_;
};

TEST_F(RolloutHostTest, ACommandDoesNotBeginUnlessTheDiskHasTheRun) {
  disk_.is_full = true;
  ASSERT_EQ(start_process(), Step::acquire);
  ASSERT_EQ(admit("v1"), Step::record);
  EXPECT_EQ(host().run().result.kind, RolloutResult::Kind::postponed);
  ASSERT_EQ(host().on_recorded({}, 0), Step::exit);
  EXPECT_EQ(host().outcome().error().code, Errc::io);
}

TEST_F(RolloutHostTest, AResultIsRecordedAlthoughTheDiskIsFull) {
  begin_work("v1");
  disk_.is_full = true;
  ASSERT_EQ(end_command(3), Step::record);
  EXPECT_FALSE(host().is_timed());
  ASSERT_EQ(host().on_recorded({}, 0), Step::exit);
  EXPECT_EQ(host().outcome()->status, 3);
}

TEST_F(RolloutHostTest, APermitThatComesWithASignalIsGivenBack) {
  ASSERT_EQ(start_process(), Step::acquire);
  ASSERT_EQ(admit("v1", SIGTERM), Step::record);
  EXPECT_EQ(host().run().result.kind, RolloutResult::Kind::postponed);
  ASSERT_EQ(host().on_recorded(away_, 0), Step::exit);
  EXPECT_EQ(host().outcome()->signal, SIGTERM);
}

TEST_F(RolloutHostTest, AStandingPlanIsServedOnceAlthoughTheNextProcessRecordsIt) {
  begin_work("");
  ASSERT_EQ(end_command(0), Step::settle);
  ASSERT_EQ(host().on_settled(Settled::yes, 0, false), Step::record);
  ASSERT_EQ(host().on_recorded(away_, 0), Step::exit);
  EXPECT_EQ(host().outcome().error(), away_);

  ASSERT_EQ(start_process(), Step::record);
  EXPECT_TRUE(host().is_timed());
  ASSERT_EQ(host().on_recorded({}, 0), Step::exit);
  EXPECT_EQ(host().outcome()->status, 0);

  ASSERT_EQ(start_process(), Step::record);
  EXPECT_EQ(host().on_recorded({}, 0), Step::acquire);
}

TEST_F(RolloutHostTest, APermitThatIsRevokedUnderTheCommandEndsWithTheStatusForALoss) {
  begin_work("v1");
  ASSERT_EQ(host().on_command_end({.started = true, .cause = EndCause::lost}, {}, true),
            Step::record);
  ASSERT_EQ(host().on_recorded(Error{Errc::not_held, "revoked"}, 0), Step::exit);
  EXPECT_EQ(host().outcome()->status, kLostStatus);
  EXPECT_EQ(said_, "the permit of r was taken away, by an operator or at its deadline\n");
  options_.resume_only = true;
  EXPECT_EQ(start_process(), Step::exit);
}

TEST_F(RolloutHostTest, ARunOnACopyOfAnotherHostsDiskIsIgnored) {
  begin_work("v1");
  EXPECT_EQ(start_process(), Step::confirm);
  options_.request.machine = "clone";
  EXPECT_EQ(start_process(), Step::acquire);
}

TEST_F(RolloutHostTest, ALateSignalLeavesTheCheckToTheNextProcess) {
  options_.has_settle_time = true;
  begin_work("v1");
  ASSERT_EQ(end_command_before_signal(), Step::exit);
  EXPECT_EQ(host().outcome()->signal, SIGTERM);
  ASSERT_EQ(start_process(), Step::confirm);
  EXPECT_EQ(host().on_confirmed({}, 0), Step::settle);
}

TEST_F(RolloutHostTest, ALateSignalLeavesTheRebootToTheNextProcess) {
  options_.reboots_if_needed = true;
  begin_work("v1");
  ASSERT_EQ(end_command_before_signal(), Step::exit);
  EXPECT_EQ(host().outcome()->signal, SIGTERM);
  ASSERT_EQ(start_process(), Step::confirm);
  EXPECT_EQ(host().on_confirmed({}, 0), Step::reboot);
}

TEST_F(RolloutHostTest, AHostWhoseRebootsKeepItsBootIdFailsAfterTheSecond) {
  ask_for_two_reboots();
  EXPECT_EQ(resume(), Step::exit) << "it may still be going down";
  clock_.time += kShutdownMax;
  ASSERT_EQ(resume(), Step::record);
  EXPECT_EQ(host().run().result.kind, RolloutResult::Kind::broken);
  ASSERT_EQ(host().on_recorded({}, 0), Step::exit);
  EXPECT_TRUE(host().outcome().error().message.contains("--boot-id-file"));
}

TEST_F(RolloutHostTest, ABootAfterTheSecondTryStillCounts) {
  ask_for_two_reboots();
  clock_.time += kShutdownMax;
  boot_id_ = "next";
  ASSERT_EQ(resume(), Step::settle);
  ASSERT_EQ(host().on_settled(Settled::yes, 0, false), Step::record);
  EXPECT_EQ(host().run().result, RolloutResult{});
}

TEST_F(RolloutHostTest, AHostThatNeedsNoSecondRebootIsDoneUnderTheSameBootId) {
  options_.reboots_if_needed = true;
  begin_work("v1");
  ASSERT_EQ(end_command(0), Step::reboot);
  ASSERT_EQ(resume(), Step::reboot);
  ASSERT_EQ(host().on_reboot(Reboot::not_needed, 0, false), Step::settle);
  EXPECT_EQ(host().run().result, RolloutResult{});
}

TEST_F(RolloutHostTest, ACommandThatAlwaysTakesItsMachineDownFailsUnlessItHasACheckpoint) {
  begin_work("v1");
  for (int attempt = 0; attempt < 2; ++attempt) {
    for (int start = 2; start <= 5; ++start) ASSERT_EQ(resume(), Step::run_command);
    ASSERT_EQ(resume(), Step::record);
    EXPECT_EQ(host().run().result.kind, RolloutResult::Kind::broken);
    ASSERT_EQ(host().on_recorded({}, 0), Step::exit);
  }
  ASSERT_TRUE(host().files().save_checkpoint("step 2"));
  for (int start = 0; start < 20; ++start) ASSERT_EQ(resume(), Step::run_command);
}

TEST_F(RolloutHostTest, WithoutADeadlineTheCheckHasTenMinutes) {
  begin_work("v1");
  ASSERT_EQ(end_command(0), Step::settle);
  EXPECT_EQ(host().check_deadline(), clock_.time + std::chrono::minutes(10));
  ASSERT_EQ(host().on_settled(Settled::timed_out, 0, false), Step::record);
  EXPECT_EQ(host().run().result.kind, RolloutResult::Kind::broken);
  ASSERT_EQ(host().on_recorded({}, 0), Step::exit);
  EXPECT_EQ(host().outcome().error().code, Errc::refused);

  disk_.files.clear();
  deadline_ms_ = 1;
  begin_work("v2");
  EXPECT_EQ(host().check_deadline(), Instant::max());
}

TEST_F(RolloutHostTest, TheOutputOfAFailureOutlastsTheProcess) {
  const std::string output("a\nphase=ended\n\\n\0\xff", 18);
  begin_work("v1");
  const CommandEnd end{.started = true, .wait_status = W_EXITCODE(3, 0)};
  ASSERT_EQ(host().on_command_end(end, {}, false, output, {"it is late"}), Step::record);
  ASSERT_EQ(start_process(), Step::record);
  EXPECT_EQ(host().run().result.output, output);
  EXPECT_TRUE(host().run().warnings.empty());
}

TEST_F(RolloutHostTest, ARetriedUpgradeWaitsForOtherPlansCommandsAndReboots) {
  retry_reboot("v1");
  EXPECT_FALSE(host().needs_survey());
  EXPECT_TRUE(host().must_await({}, /*runs_command=*/true));
  EXPECT_TRUE(host().must_await(going_down_, false));
  EXPECT_FALSE(host().must_await({.phase = RolloutRun::Phase::rebooting, .boot = {"past"}}, false));
  ASSERT_EQ(host().on_blocked(), Step::exit);
  EXPECT_EQ(host().outcome()->status, options_.timeout_status);
}

TEST_F(RolloutHostTest, OfTwoResumedRunsOnlyTheOneThatBeganFirstWaits) {
  begin_work("v1");
  ASSERT_EQ(start_process(), Step::confirm);
  EXPECT_TRUE(host().must_await({.needs_reboot = true, .boot = {"boot", 1}}, true));
  EXPECT_FALSE(host().must_await({.needs_reboot = true, .boot = {"boot", -1}}, true));
  EXPECT_FALSE(host().must_await({.needs_reboot = true, .boot = {"past", 1}}, true));
  EXPECT_FALSE(host().must_await({.boot = {"boot", 1}}, true)) << "neither of them reboots";
}

TEST_F(RolloutHostTest, AStandingPlansRebootWaitsForAnUpgradeButNotForAnotherStandingPlan) {
  begin_work("");
  rollout::GroupSurvey survey{.reboot_mode = rollout::kRebootsIfNeeded};
  survey.own_runs.push_back({{.reboot_mode = rollout::kRebootsIfNeeded}, {}});
  EXPECT_EQ(host().reboot_obstacle(survey), "");
  survey.own_runs.front().permit.version = "v2";
  EXPECT_NE(host().reboot_obstacle(survey), "");
}

TEST_F(RolloutHostTest, ARetriedRoutineRebootGoesOnOnlyIfASurveyFindsNoRepair) {
  retry_reboot("");
  ASSERT_TRUE(host().needs_survey());
  EXPECT_FALSE(host().must_await(going_down_, true));
  const auto before = disk_.files;
  EXPECT_EQ(host().on_surveyed(rollout::GroupSurvey{}), Step::run_command);
  rollout::GroupSurvey repair{.reboot_mode = rollout::kAlwaysReboots};
  repair.own_runs.push_back({{.id = "a", .version = "v2"}, {rollout::kWorkingActivity}});
  for (const auto& survey : {Result<rollout::GroupSurvey>(repair), {away_}}) {
    disk_.files = before;
    ASSERT_EQ(start_process(), Step::confirm);
    EXPECT_EQ(host().on_surveyed(survey), Step::record);
    EXPECT_EQ(host().run().result.kind, RolloutResult::Kind::postponed);
  }
}

}  // namespace
}  // namespace conclave::runner
