#include "conclave/runner/permit/rollout_host.h"

#include <csignal>
#include <optional>
#include <string>

#include <gtest/gtest.h>
#include <sys/wait.h>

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

}  // namespace
}  // namespace conclave::runner
