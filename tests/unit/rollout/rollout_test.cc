#include "conclave/rollout/rollout.h"

#include <atomic>
#include <thread>

#include <gtest/gtest.h>

#include "conclave/rollout/windows.h"

#include "tests/support/local_store.h"

namespace conclave {
namespace {

using Order = RolloutOrder::Kind;
using Reason = RolloutReason;

class RolloutTest : public testing::Test {
 protected:
  void start(const RolloutPlan& plan) {
    rollout.order({.kind = Order::start, .plan = plan}).value();
  }
  RolloutAdmission ask(const std::string& id) {
    return rollout.try_acquire({.id = id, .machine = id}).value();
  }

  test::LocalStore store;
  Rollout rollout{store, "r"};
};

TEST_F(RolloutTest, ABadReleaseStopsAtTheCanaryAndTheNextBeginsClean) {
  start(
      {.version = "1", .fleet = 4, .limit = {4}, .waves = {{1}, {100, true}}, .failure_budget = 3});
  const RolloutPermit canary = ask("a").permit.value();
  EXPECT_EQ(ask("b").refusal.reason, Reason::wave_at_work);
  EXPECT_EQ(rollout.try_acquire({.id = "a", .machine = "twin"}).value().refusal.reason,
            Reason::other_machine);
  rollout.finish(canary, {RolloutResult::Kind::failure, "bad"}).value();
  rollout.order({.kind = Order::resume}).value();
  EXPECT_EQ(ask("b").refusal.reason, Reason::stopped);
  EXPECT_EQ(ask("a").refusal.reason, Reason::failed);
  start({.version = "2"});
  rollout.finish(ask("a").permit.value(), {}).value();
  EXPECT_EQ(ask("a").refusal.reason, Reason::done);
}

TEST_F(RolloutTest, AStandingPermitIsIdempotentAndIsFreedInAFullStore) {
  EXPECT_EQ(ask("a").refusal.reason, Reason::no_plan);
  start({});
  EXPECT_FALSE(rollout.try_acquire({.id = "a"}).value().permit.value().resumed);
  EXPECT_TRUE(rollout.try_acquire({.id = "a"}).value().permit.value().resumed);
  EXPECT_EQ(ask("b").refusal.reason, Reason::full);
  store.set_full(true);
  EXPECT_TRUE(rollout.release("a").value());
  EXPECT_FALSE(rollout.release("a").value());
  EXPECT_EQ(Rollout::names(store).value(), std::vector<std::string>{"r"});
}

TEST_F(RolloutTest, WaitingHostsAllFinishWithinTheLimit) {
  start({.version = "1",
         .fleet = 12,
         .limit = {2},
         .zone_limit = Share{1},
         .waves = {{1}, {50, true}, {100, true}}});
  std::atomic<int> at_work = 0;
  std::vector<std::jthread> hosts(12);
  for (std::size_t i = 0; i < hosts.size(); ++i) {
    hosts[i] = std::jthread([&, i] {
      const auto asked = rollout.acquire({.id = std::to_string(i), .zone = std::to_string(i % 3)});
      EXPECT_LE(++at_work, 2);
      EXPECT_LE(rollout.status().value().running, 2);
      --at_work;
      EXPECT_TRUE(rollout.finish(asked.value().permit.value(), {}));
    });
  }
  hosts.clear();
  EXPECT_EQ(rollout.status().value().outcome, RolloutState::Outcome::succeeded);
}

TEST(RolloutWindows, FollowBothChangesOfTheClocks) {
  const auto windows = rollout::Windows::parse({"Sun 02:00-05:00 Europe/Berlin"}, {}).value();
  constexpr std::int64_t kHourMs = 3'600'000;
  constexpr std::int64_t kMarch29Ms = 1'774'742'400'000;  // 2026, 00:00 UTC
  constexpr std::int64_t kOctober25Ms = 1'792'886'400'000;
  EXPECT_EQ(windows.at(kMarch29Ms).until_ms, kMarch29Ms + kHourMs);
  EXPECT_EQ(windows.at(kMarch29Ms + kHourMs).until_ms, kMarch29Ms + 3 * kHourMs);
  EXPECT_EQ(windows.at(kOctober25Ms - 1).until_ms, kOctober25Ms);
  EXPECT_EQ(windows.at(kOctober25Ms).until_ms, kOctober25Ms + 4 * kHourMs);
}

// The zones change their clocks at midnight, by half an hour, backwards in summer, and by a day.
TEST(RolloutWindows, SayHowADoubtfulTextIsRead) {
  const auto doubts = [](const std::vector<std::string>& windows,
                         const std::vector<std::string>& blackouts = {}) {
    std::string all;
    for (const std::string& doubt : rollout::Windows::doubts(windows, blackouts)) all += doubt;
    return all;
  };
  for (const auto& [window, reading] : {std::pair("9:00-5:00 UTC", "24-hour clock"),
                                        {"Mon-Fri 22:00-02:00 UTC", "closes on the day after"},
                                        {"first Sat,Sun 02:00-05:00 UTC", "by itself"},
                                        {"second last Fri 02:00-05:00 UTC", "second and last"},
                                        {"Mon-Monday 02:00-05:00 UTC", "as one day"},
                                        {"Mon-Fri daily 02:00-05:00 UTC", "all seven days"},
                                        {"02:00-05:00 Etc/GMT+2", "as UTC-2"},
                                        {"02:00-05:00 EST", "without summer time"}}) {
    EXPECT_NE(doubts({window}).find(reading), std::string::npos) << window;
  }
  EXPECT_EQ(doubts({"Mon 02:00-05:00 Europe/Berlin", "Tue 02:00-05:00"}),
            "the window 'Tue 02:00-05:00' names no time zone, so it is read in UTC");
  EXPECT_EQ(doubts({}, {"2026-12-24", "2026-12-31 Asia/Tokyo"}),
            "the blackout '2026-12-24' names no time zone, so it is read in UTC");
  EXPECT_EQ(doubts({"Mon-Thu 02:00-05:00 Europe/Berlin", "22:00-02:00 UTC", "Fri 22:00-00:00 local",
                    "second,last Tue 00:00-24:00 UTC"},
                   {"2026-12-24"}),
            "");
}

TEST(RolloutWindows, LocalCanStandForARecordedZone) {
  const auto tokyo = rollout::Windows::parse({"09:00-10:00 local"}, {}, "Asia/Tokyo").value();
  EXPECT_TRUE(tokyo.at(0).open);
  EXPECT_EQ(tokyo.at(0).until_ms, 3'600'000);
  const std::string own = rollout::Windows::local_zone_name();
  EXPECT_EQ(rollout::Windows::parse({"09:00-10:00 local"}, {}, own).value().text(0),
            rollout::Windows::parse({"09:00-10:00 local"}, {}).value().text(0));
}

TEST(RolloutWindows, TellExactlyWhenTheyOpenAndClose) {
  constexpr std::int64_t kStepMs = 900'000;
  struct Night {
    std::string zone;
    std::string day;
    std::int64_t midnight_s;  // of that day, in UTC
  };
  for (const Night& night : {Night{"America/Havana", "2026-03-08", 1'772'928'000},
                             Night{"America/Havana", "2026-11-01", 1'793'491'200},
                             Night{"America/Santiago", "2026-04-05", 1'775'347'200},
                             Night{"Australia/Lord_Howe", "2026-04-05", 1'775'347'200},
                             Night{"Europe/Dublin", "2026-10-25", 1'792'886'400},
                             Night{"Pacific/Apia", "2011-12-30", 1'325'203'200}}) {
    for (const std::string times : {"00:00-00:30 ", "23:15-01:45 ", "01:45-24:00 "}) {
      for (const auto& blackouts : {std::vector<std::string>{}, {night.day}}) {
        const auto windows =
            rollout::Windows::parse({times + night.zone, "01:00-01:30"}, blackouts).value();
        std::int64_t time_ms = night.midnight_s * 1000 - 192 * kStepMs;
        rollout::Windows::Span before = windows.at(time_ms);
        for (int step = 0; step < 480; ++step) {
          time_ms += kStepMs;
          const rollout::Windows::Span span = windows.at(time_ms);
          ASSERT_EQ(before.until_ms, span.open == before.open ? span.until_ms : time_ms)
              << times << night.zone << " at " << time_ms;
          ASSERT_GT(span.until_ms, time_ms);
          before = span;
        }
      }
    }
  }
}

TEST(RolloutPlanCheck, RefusesBadInput) {
  EXPECT_FALSE((RolloutPlan{.windows = {"Mon 02:00-02:00"}}.check(0)));
  EXPECT_FALSE((RolloutPlan{.windows = {"Mon 02:00-03:00 Europe/Nowhere"}}.check(0)));
  EXPECT_FALSE((RolloutPlan{.version = "1", .waves = {{5}, {2}}}.check(0)));
  EXPECT_TRUE((RolloutPlan{.windows = {"second Tue 22:00-02:00"}}.check(0)));
}

}  // namespace
}  // namespace conclave
