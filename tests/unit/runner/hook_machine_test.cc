#include "conclave/runner/hooks/hook_machine.h"

#include <chrono>
#include <string>

#include <gtest/gtest.h>

namespace conclave::runner {
namespace {

using election::StopReason;
using Kind = election::Order::Kind;
using namespace std::chrono_literals;

// With a TTL of 10 s and a turn that is valid until 9 s, demotions start at 7 s and end at 9 s.
class HookMachineTest : public testing::Test {
 protected:
  static Instant at(Duration time) { return Instant{} + 1h + time; }

  std::string did() {
    constexpr const char* kKinds[] = {"start ", "ask ", "terminate ", "kill "};
    constexpr const char* kJobs[] = {"promote", "follow",  "demote",    "command",
                                     "detach",  "prepare", "set_copies"};
    constexpr const char* kReports[] = {"promoted",
                                        "promotion_failed",
                                        "out_of_time",
                                        "work_ended",
                                        "demotion_failed",
                                        "demoted",
                                        "followed",
                                        "following_failed",
                                        "paused",
                                        "guarded",
                                        "waiting",
                                        "detached",
                                        "detach_failed",
                                        "prepared",
                                        "preparation_failed",
                                        "copies_set",
                                        "setting_copies_failed"};
    std::string text;
    for (const HookAction& action : machine_.take_actions()) {
      if (!text.empty()) text += ", ";
      if (action.kind == HookAction::Kind::report) {
        text += kReports[static_cast<int>(action.report)];
      } else {
        text.append(kKinds[static_cast<int>(action.kind)]);
        text.append(kJobs[static_cast<int>(action.job)]);
      }
    }
    return text;
  }
  std::string end(Duration time, HookJob job, bool succeeded = true) {
    machine_.on_end(at(time), job, succeeded);
    return did();
  }
  std::string stop(Duration time, StopReason reason) {
    machine_.on_order(at(time), {.kind = Kind::stop, .reason = reason});
    return did();
  }
  std::string order(Duration time, Kind kind) {
    machine_.on_order(at(time), {.kind = kind, .valid_until = at(time + 9s)});
    return did();
  }
  std::string wake(Duration expected) {
    EXPECT_EQ(machine_.timer(), at(expected));
    machine_.on_timer(at(expected));
    return did();
  }
  void begin(bool has_command = false) {
    machine_ = HookMachine({10s, 60s, 10s, has_command});
    machine_.on_order(at(0s), {.kind = Kind::lead, .valid_until = at(9s)});
    EXPECT_EQ(did(), "start promote");
  }
  void promote(bool has_command = false) {
    begin(has_command);
    EXPECT_EQ(end(0s, HookJob::promote), has_command ? "start command, promoted" : "promoted");
  }

  HookMachine machine_{{10s, 60s, 10s, false}};
};

TEST_F(HookMachineTest, DemotionStartsInTimeEndsAtTheDeadlineAndIsRepeated) {
  promote();
  machine_.extend(at(1s), at(10s));
  EXPECT_EQ(wake(8s), "out_of_time, start demote");
  EXPECT_EQ(wake(10s), "kill demote");
  EXPECT_EQ(end(10s, HookJob::demote), "demotion_failed");
  EXPECT_EQ(wake(10200ms), "start demote");
  EXPECT_EQ(wake(20200ms), "terminate demote");
  EXPECT_EQ(end(21s, HookJob::demote, false), "");
  EXPECT_EQ(wake(21400ms), "start demote");
  EXPECT_EQ(end(22s, HookJob::demote), "demoted");
  EXPECT_EQ(machine_.timer(), Instant::max());
}

TEST_F(HookMachineTest, ProgressMovesTheTimeLimit) {
  begin();
  machine_.extend(at(0s), at(1h));
  machine_.on_progress(at(50s));
  EXPECT_EQ(machine_.exceeded_limit(), std::nullopt);
  EXPECT_EQ(wake(110s), "terminate promote");
  EXPECT_EQ(machine_.exceeded_limit(), 60s);
}

TEST_F(HookMachineTest, ASessionThatEndsAtTheDeadlineDoesNotLiftIt) {
  promote();
  EXPECT_EQ(wake(7s), "out_of_time, start demote");
  EXPECT_EQ(stop(9s, StopReason::lost), "kill demote");
}

TEST_F(HookMachineTest, ASessionThatEndsJustBeforeTheDeadlineDoesNotLiftIt) {
  promote();
  EXPECT_EQ(wake(7s), "out_of_time, start demote");
  EXPECT_EQ(stop(8950ms, StopReason::lost), "");
  EXPECT_EQ(wake(9s), "kill demote");
}

TEST_F(HookMachineTest, ProgressDoesNotMoveTheDeadline) {
  promote();
  EXPECT_EQ(stop(1s, StopReason::hand_over), "start demote");
  EXPECT_EQ(machine_.stop_reason(), StopReason::hand_over);
  machine_.on_progress(at(7s));
  EXPECT_EQ(wake(9s), "kill demote");
  EXPECT_EQ(machine_.stop_reason(), StopReason::out_of_time);
}

TEST_F(HookMachineTest, PreparationIsAnsweredAndYieldsToADemotion) {
  promote();
  EXPECT_EQ(order(1s, Kind::prepare), "start prepare");
  EXPECT_EQ(end(2s, HookJob::prepare, false), "preparation_failed");
  EXPECT_EQ(order(2s, Kind::prepare), "start prepare");
  EXPECT_EQ(end(3s, HookJob::prepare), "prepared");
  EXPECT_EQ(order(3s, Kind::prepare), "start prepare");
  EXPECT_EQ(wake(7s), "out_of_time, kill prepare");
  EXPECT_EQ(end(7s, HookJob::prepare), "start demote");
}

TEST_F(HookMachineTest, CopiesAreSetAfterThePromotionAndOnlyTheLatestOrderIsAnswered) {
  EXPECT_EQ(order(0s, Kind::set_copies), "");
  begin();
  EXPECT_EQ(order(0s, Kind::set_copies), "");
  EXPECT_EQ(end(1s, HookJob::promote), "promoted, start set_copies");
  EXPECT_EQ(order(1s, Kind::prepare), "");
  EXPECT_EQ(order(1s, Kind::set_copies), "");
  EXPECT_EQ(end(2s, HookJob::set_copies), "start set_copies");
  EXPECT_EQ(end(2s, HookJob::set_copies, false), "setting_copies_failed, start prepare");
  EXPECT_EQ(order(2s, Kind::set_copies), "");
  EXPECT_EQ(end(3s, HookJob::prepare), "prepared, start set_copies");
  EXPECT_EQ(end(3s, HookJob::set_copies), "copies_set");
}

TEST_F(HookMachineTest, SettingCopiesFailsAtItsTimeLimit) {
  promote();
  machine_.extend(at(0s), at(1h));
  EXPECT_EQ(order(1s, Kind::set_copies), "start set_copies");
  EXPECT_EQ(wake(61s), "terminate set_copies");
  EXPECT_EQ(end(61s, HookJob::set_copies), "setting_copies_failed");
}

TEST_F(HookMachineTest, SettingCopiesEndsWithItsTerm) {
  promote();
  EXPECT_EQ(order(1s, Kind::set_copies), "start set_copies");
  EXPECT_EQ(order(1s, Kind::set_copies), "");
  EXPECT_EQ(stop(2s, StopReason::hand_over), "terminate set_copies");
  EXPECT_EQ(end(2s, HookJob::set_copies), "start demote");
  EXPECT_EQ(end(3s, HookJob::demote), "demoted");
  EXPECT_EQ(order(4s, Kind::lead), "start promote");
  EXPECT_EQ(end(4s, HookJob::promote), "promoted");
  EXPECT_EQ(order(5s, Kind::set_copies), "start set_copies");
  EXPECT_EQ(order(5s, Kind::pause), "paused, terminate set_copies");
  EXPECT_EQ(end(5s, HookJob::set_copies), "");
}

TEST_F(HookMachineTest, DetachingWaitsForTheFollowHookAndIsRepeated) {
  EXPECT_EQ(order(0s, Kind::follow), "start follow");
  EXPECT_EQ(order(1s, Kind::detach), "terminate follow");
  EXPECT_EQ(end(2s, HookJob::follow), "start detach");
  EXPECT_EQ(end(2s, HookJob::detach, false), "detach_failed");
  EXPECT_EQ(order(2s, Kind::wait), "waiting");
  EXPECT_EQ(wake(2200ms), "start detach");
  EXPECT_EQ(end(3s, HookJob::detach), "detached");
  EXPECT_EQ(machine_.timer(), Instant::max());
}

TEST_F(HookMachineTest, DetachingThatALaterOrderHasCancelledIsNotReported) {
  EXPECT_EQ(order(0s, Kind::detach), "start detach");
  EXPECT_EQ(order(1s, Kind::follow), "terminate detach");
  EXPECT_EQ(order(1s, Kind::detach), "");
  EXPECT_EQ(end(2s, HookJob::detach), "start detach");
  EXPECT_EQ(order(2s, Kind::lead), "terminate detach");
  EXPECT_EQ(end(3s, HookJob::detach), "start promote");
}

TEST_F(HookMachineTest, FailedPromotionIsDemoted) {
  begin();
  EXPECT_EQ(end(1s, HookJob::promote, false), "promotion_failed, start demote");
  EXPECT_EQ(stop(1s, StopReason::promotion_failed), "");
  EXPECT_EQ(end(2s, HookJob::demote), "demoted");
}

TEST_F(HookMachineTest, HangingPromotionMakesRoomForTheDemotion) {
  begin();
  EXPECT_EQ(wake(7s), "out_of_time, kill promote");
  EXPECT_EQ(end(7s, HookJob::promote), "start demote");
}

TEST_F(HookMachineTest, PromotionThatEndsTooLateStartsNoCommand) {
  begin(true);
  EXPECT_EQ(end(7s, HookJob::promote), "out_of_time, start demote");
}

TEST_F(HookMachineTest, TurnThatIsLostAlreadyRunsNothing) {
  machine_.on_order(at(0s), {.kind = Kind::lead, .valid_until = Instant::min()});
  EXPECT_EQ(did(), "out_of_time, demoted");
}

TEST_F(HookMachineTest, CommandEndsBeforeTheDemotion) {
  promote(true);
  EXPECT_EQ(stop(1s, StopReason::hand_over), "terminate command");
  EXPECT_EQ(end(2s, HookJob::command), "start demote");
}

TEST_F(HookMachineTest, SlowCommandDelaysNoDemotionAndKeepsTheTurn) {
  promote(true);
  EXPECT_EQ(stop(1s, StopReason::quit), "ask command");
  EXPECT_EQ(wake(7s), "terminate command, start demote");
  EXPECT_EQ(end(7100ms, HookJob::demote, false), "");
  EXPECT_EQ(end(7200ms, HookJob::command), "demotion_failed");
}

TEST_F(HookMachineTest, DemotionAfterALossHasNoDeadline) {
  promote(true);
  EXPECT_EQ(stop(1s, StopReason::lost), "kill command, start demote");
  machine_.on_timer(at(10s));
  EXPECT_EQ(end(10s, HookJob::command), "");
  EXPECT_EQ(end(10s, HookJob::demote), "demoted");
}

TEST_F(HookMachineTest, PausedLeaderHasNoDeadlineAndIsNotDemotedWhenAbandoned) {
  promote();
  machine_.on_order(at(1s), {.kind = Kind::pause});
  EXPECT_EQ(machine_.timer(), Instant::max());
  machine_.abandon(at(1h));
  EXPECT_EQ(did(), "paused");
  EXPECT_FALSE(machine_.is_demotion_due());
}

TEST_F(HookMachineTest, ResumedLeaderIsPromotedAgainAndHasADeadline) {
  promote();
  machine_.on_order(at(1s), {.kind = Kind::pause});
  machine_.on_order(at(100s), {.kind = Kind::lead, .valid_until = at(109s)});
  EXPECT_EQ(end(100s, HookJob::promote), "paused, start promote, promoted");
  EXPECT_EQ(wake(107s), "out_of_time, start demote");
  machine_.on_order(at(107s), {.kind = Kind::pause});
  EXPECT_EQ(end(107s, HookJob::demote), "demoted");
}

TEST_F(HookMachineTest, AbandonedLeaderIsDemoted) {
  promote();
  machine_.abandon(at(1s));
  EXPECT_EQ(did(), "start demote");
  EXPECT_TRUE(machine_.is_demotion_due());
}

TEST_F(HookMachineTest, OnlyTheNewestLeaderIsFollowedAndAfterTheDemotion) {
  machine_.on_order(at(0s), {.kind = Kind::clean_up});
  machine_.on_order(at(0s), {.kind = Kind::follow});
  EXPECT_EQ(did(), "start demote");
  EXPECT_EQ(end(1s, HookJob::demote), "demoted, start follow");
  machine_.on_order(at(1s), {.kind = Kind::follow});
  machine_.on_order(at(1s), {.kind = Kind::follow});
  EXPECT_EQ(did(), "terminate follow");
  EXPECT_EQ(end(2s, HookJob::follow), "start follow");
  EXPECT_EQ(end(3s, HookJob::follow, false), "following_failed");
  EXPECT_EQ(wake(3200ms), "start follow");
  machine_.on_order(at(4s), {.kind = Kind::lead, .valid_until = at(13s)});
  EXPECT_EQ(did(), "terminate follow");
  EXPECT_EQ(end(5s, HookJob::follow, false), "start promote");
}

TEST_F(HookMachineTest, FollowingEndsWithItsLeadersTermAndOnlyItsEndIsReported) {
  machine_.on_order(at(0s), {.kind = Kind::follow});
  machine_.on_order(at(1s), {.kind = Kind::wait});
  EXPECT_EQ(did(), "start follow, terminate follow");
  EXPECT_EQ(end(2s, HookJob::follow), "waiting");
  EXPECT_EQ(machine_.timer(), Instant::max());
}

TEST_F(HookMachineTest, FollowingHasATimeoutOfItsOwn) {
  machine_ = HookMachine({.ttl = 10s, .timeout = 5s, .demotion_timeout = 5s, .follow_timeout = 1h});
  machine_.on_order(at(0s), {.kind = Kind::follow});
  EXPECT_EQ(wake(1h), "start follow, terminate follow");
  EXPECT_EQ(end(1h, HookJob::follow), "following_failed");
  machine_.on_order(at(1h), {.kind = Kind::lead, .valid_until = at(2h)});
  EXPECT_EQ(wake(1h + 5s), "start promote, terminate promote");
}

}  // namespace
}  // namespace conclave::runner
