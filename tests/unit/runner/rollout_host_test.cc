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
  Instant now() const override { return {}; }
  std::int64_t wall_clock_ms() const override { return 0; }
  void post(Task /*task*/) override {}
  TimerId run_at(Instant /*when*/, Task /*task*/) override { return 0; }
  void cancel(TimerId /*timer*/) override {}
};

// The ends of a run that the simulation does not judge: exit statuses, signals and a full disk.
class RolloutHostTest : public testing::Test {
 protected:
  using Step = RolloutHostMachine::Step;

  Step start_process() {
    const auto say = [this](const std::string& line) { said_ += line + "\n"; };
    host_.emplace(Host{disk_, clock_, say, say}, options_, "boot");
    return host().start(RolloutHostMachine::load(disk_, options_).value());
  }
  RolloutHostMachine& host() { return host_.value(); }
  Step admit(const std::string& version, int signal = 0) {
    const rollout::SavedPermit permit{{.id = "a", .version = version, .token = "t", .round = 1},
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

  const RolloutRun going_down_{.phase = RolloutRun::Phase::rebooting, .boot = {.id = "boot"}};
  const Error away_{Errc::unavailable, "no answer"};
  RolloutHostOptions options_{.rollout = "r", .request = {.id = "a", .machine = "m"}};
  sim::ModelDisk disk_;
  StoppedClock clock_;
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
