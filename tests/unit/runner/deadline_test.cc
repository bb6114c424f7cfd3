#include "conclave/runner/guardian/deadline.h"

#include <chrono>
#include <utility>

#include <gtest/gtest.h>

#include "conclave/session/session_machine.h"

namespace conclave {
namespace {

using namespace std::chrono_literals;
using Action = KillSchedule::Action;

constexpr Instant kStart{1'000s};

TEST(KillMargins, GrowWithTheTtlAndStayBounded) {
  EXPECT_EQ(margins_for(1s).kill, 200ms);
  EXPECT_EQ(margins_for(10s).kill, 1s);
  EXPECT_EQ(margins_for(1h).kill, 3s);
  EXPECT_EQ(margins_for(10s).terminate, 2s);
}

TEST(KillMargins, AnAbsenceOfHalfTheTtlIsSurvived) {
  for (const Duration ttl : {Duration(3s), Duration(10s), Duration(60s), Duration(1h)}) {
    const Duration trusted = ttl - session::default_margin(ttl);
    const Duration absence = trusted - renew_interval_for(ttl) - margins_for(ttl).terminate;
    EXPECT_GE(absence, ttl / 2 + 300ms) << "with the time for connecting and a renewal";
    EXPECT_LT(trusted - margins_for(ttl).kill, ttl) << "the command ends before the lease";
  }
}

TEST(KillSchedule, KillsWhatIsLostBeforeItBegins) {
  KillSchedule begun_too_late(10s, Instant::min());
  EXPECT_EQ(begun_too_late.decide(kStart).action, Action::kill);
  KillSchedule lost_meanwhile(10s, kStart + 10s);
  lost_meanwhile.extend(Instant::min());
  EXPECT_EQ(lost_meanwhile.decide(kStart).action, Action::kill);
}

TEST(KillSchedule, WaitsThenTerminatesOnceThenKillsAgainAndAgain) {
  KillSchedule schedule(10s, kStart + 10s);
  EXPECT_EQ(schedule.decide(kStart).action, Action::wait);
  EXPECT_EQ(schedule.decide(kStart).again_at, kStart + 8s);
  EXPECT_EQ(schedule.cause(), EndCause::none);
  EXPECT_EQ(schedule.decide(kStart + 8s).action, Action::terminate);
  EXPECT_EQ(schedule.cause(), EndCause::deadline);
  EXPECT_EQ(schedule.decide(kStart + 8s).action, Action::wait);
  EXPECT_EQ(schedule.decide(kStart + 8s).again_at, kStart + 9s);
  EXPECT_EQ(schedule.decide(kStart + 9s).action, Action::kill);
  EXPECT_EQ(schedule.decide(kStart + 9s + 5ms).action, Action::kill);
}

TEST(KillSchedule, ExtensionMovesTheEnd) {
  KillSchedule schedule(10s, kStart + 10s);
  schedule.extend(kStart + 20s);
  EXPECT_EQ(schedule.decide(kStart + 10s).action, Action::wait);
  EXPECT_EQ(schedule.decide(kStart + 10s).again_at, kStart + 18s);
}

TEST(KillSchedule, AnEndingIsFinal) {
  KillSchedule schedule(10s, kStart + 10s);
  EXPECT_EQ(schedule.decide(kStart + 8s).action, Action::terminate);
  schedule.extend(kStart + 100s);
  EXPECT_EQ(schedule.decide(kStart + 9s).action, Action::kill);
}

TEST(KillSchedule, ALostLockKillsWithoutGrace) {
  KillSchedule schedule(10s, kStart + 10s);
  schedule.end(EndCause::lost, kStart + 1s);
  EXPECT_EQ(schedule.decide(kStart + 1s).action, Action::kill);
  EXPECT_EQ(schedule.cause(), EndCause::lost);
}

TEST(KillSchedule, AnAbandonedCommandHasItsGrace) {
  KillSchedule schedule(10s, kStart + 10s);
  schedule.end(EndCause::abandoned, kStart);
  EXPECT_EQ(schedule.decide(kStart).action, Action::terminate);
  EXPECT_EQ(schedule.decide(kStart + 1s).action, Action::wait);
  EXPECT_EQ(schedule.decide(kStart + KillSchedule::kGrace).action, Action::kill);
}

TEST(KillSchedule, GraceNeverOutlivesTheValidity) {
  KillSchedule schedule(10s, kStart + 10s);
  schedule.end(EndCause::abandoned, kStart + 7900ms);
  EXPECT_EQ(schedule.decide(kStart + 7900ms).action, Action::terminate);
  EXPECT_EQ(schedule.decide(kStart + 9s).action, Action::kill);
}

TEST(KillSchedule, LeftoversMayFirstEndByThemselves) {
  KillSchedule schedule(10s, kStart + 10s);
  schedule.end(EndCause::leftovers, kStart);
  EXPECT_EQ(schedule.decide(kStart).action, Action::wait);
  EXPECT_EQ(schedule.decide(kStart + KillSchedule::kLinger).action, Action::terminate);
  EXPECT_EQ(schedule.decide(kStart + KillSchedule::kLinger + KillSchedule::kGrace).action,
            Action::kill);
}

TEST(KillSchedule, LossHurriesAnEndingThatWasGentle) {
  KillSchedule schedule(10s, kStart + 10s);
  schedule.end(EndCause::leftovers, kStart);
  schedule.end(EndCause::lost, kStart + 10ms);
  EXPECT_EQ(schedule.decide(kStart + 10ms).action, Action::kill);
  EXPECT_EQ(schedule.cause(), EndCause::leftovers);
}

// The seconds of SIGTERM and SIGKILL, if a lease of 10 s is renewed in each second before `outage`.
std::pair<int, int> signal_seconds(KillSchedule schedule, int outage) {
  int terminated = -1;
  for (int second = 0; second < 1000; ++second) {
    const Instant now = kStart + std::chrono::seconds(second);
    if (second < outage) schedule.extend(now + 10s);
    const Action action = schedule.decide(now).action;
    if (action == Action::terminate) terminated = second;
    if (action == Action::kill) return {terminated, second};
  }
  return {terminated, -1};
}

TEST(KillSchedule, ALongGraceLastsAsLongAsTheLeaseIsRenewed) {
  KillSchedule schedule(10s, kStart + 10s, kStart + 3s, 60s);
  EXPECT_EQ(signal_seconds(schedule, 1000), std::pair(3, 63));
  schedule.end(EndCause::abandoned, kStart);
  EXPECT_EQ(signal_seconds(schedule, 1000), std::pair(0, 60));
  EXPECT_EQ(signal_seconds(schedule, 21), std::pair(0, 29));
  EXPECT_EQ(schedule.decide(kStart).again_at, kStart + 3s);
  EXPECT_EQ(schedule.decide(kStart + 3s).again_at, kStart + 8s);
  EXPECT_EQ(schedule.decide(kStart + 8s).again_at, kStart + 9s);
}

TEST(KillSchedule, LeftoversOutlastNeitherTheLeaseNorTheLongestRuntime) {
  KillSchedule schedule(10s, kStart + 10s);
  schedule.end(EndCause::leftovers, kStart, 30s);
  EXPECT_EQ(signal_seconds(schedule, 1000), std::pair(30, 32));
  EXPECT_EQ(signal_seconds(schedule, 1), std::pair(8, 9));
  KillSchedule limited(10s, kStart + 10s, kStart + 4s);
  limited.end(EndCause::leftovers, kStart, 30s);
  EXPECT_EQ(limited.decide(kStart + 4s).action, Action::terminate);
  EXPECT_EQ(limited.cause(), EndCause::leftovers);
  EXPECT_EQ(limited.final_cause(), EndCause::overtime);
}

TEST(KillSchedule, AKillAfterAForwardedSignalIsNoLossOfTheLock) {
  KillSchedule schedule(10s, kStart + 10s);
  schedule.kill_by(kStart + 1s);
  EXPECT_EQ(schedule.decide(kStart).again_at, kStart + 1s);
  EXPECT_EQ(schedule.decide(kStart + 1s).action, Action::kill);
  EXPECT_EQ(schedule.cause(), EndCause::none);
}

}  // namespace
}  // namespace conclave
