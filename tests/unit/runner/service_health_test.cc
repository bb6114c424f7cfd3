#include "conclave/runner/hooks/service_health.h"

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>

#include <gtest/gtest.h>

#include "conclave/base/random.h"

namespace conclave::runner {
namespace {

using election::Order;
using election::Report;
using namespace std::chrono_literals;

// The check runs once a second, and two failures make the service unhealthy.
class ServiceHealthTest : public testing::Test {
 protected:
  std::optional<bool> check(bool passes) {
    now_ += 1s;
    return health_.on_check(now_, health_.expectation().serial, passes);
  }
  std::string role() const { return health_.expectation().role; }
  bool order_to_follow() {
    return health_.on_order({.kind = Order::Kind::follow, .key = "db/1", .value = "a"});
  }
  void become_follower() {
    ASSERT_EQ(check(true), true);
    ASSERT_TRUE(order_to_follow());
    health_.on_report(Report::followed);
  }

  // Each run of the follow hook takes `hook_s` seconds. The service is down from `down_s` until
  // `up_s` seconds after the hook's start. Returns how often the hook runs in an hour.
  int runs_of_restarting_hook(int hook_s, int down_s, int up_s) {
    health_ = ServiceHealth(1, 2);
    check(true);
    order_to_follow();
    int runs = 1;
    for (int second = 0, age_s = 0; second < 3600; ++second, ++age_s) {
      if (age_s == hook_s) health_.on_report(Report::followed);
      if (check(age_s < down_s || age_s >= up_s) != true || !order_to_follow()) continue;
      ++runs;
      age_s = -1;
    }
    EXPECT_EQ(role(), "follower");
    return runs;
  }

  ServiceHealth health_{1, 2};
  Instant now_{};
};

TEST_F(ServiceHealthTest, ACrashCountsAtOnceButNotInAPromotionOrForAnEarlierRole) {
  health_ = ServiceHealth(1, 5);
  const auto crash = [this](std::uint64_t serial) {
    return health_.on_check(now_, serial, /*has_passed=*/false, /*has_crashed=*/true);
  };
  ASSERT_EQ(check(true), true);
  health_.on_order({.kind = Order::Kind::lead});
  const std::uint64_t in_promotion = health_.expectation().serial;
  EXPECT_EQ(crash(in_promotion), std::nullopt);
  health_.on_report(Report::promoted);
  EXPECT_EQ(crash(in_promotion), std::nullopt);
  EXPECT_EQ(check(false), std::nullopt);
  EXPECT_EQ(crash(health_.expectation().serial), false);
  EXPECT_EQ(check(true), true);
}

TEST_F(ServiceHealthTest, ALeadersCrashWaitsUnlessItsWritesHaveEnoughCopies) {
  health_.on_order({.kind = Order::Kind::lead});
  health_.on_report(Report::promoted);
  EXPECT_FALSE(health_.counts_crash_at_once({}));
  EXPECT_FALSE(health_.counts_crash_at_once({.reported_copies = 2}));
  EXPECT_FALSE(health_.counts_crash_at_once({.wanted_copies = 1, .reported_copies = 1}));
  EXPECT_FALSE(health_.counts_crash_at_once({.wanted_copies = 2, .reported_copies = 1}));
  EXPECT_FALSE(health_.counts_crash_at_once({.wanted_copies = 3, .reported_copies = 2}));
  EXPECT_TRUE(health_.counts_crash_at_once({.wanted_copies = 2}));
  EXPECT_TRUE(health_.counts_crash_at_once({.wanted_copies = 2, .reported_copies = 2}));
  EXPECT_FALSE(health_.counts_crash_at_once({.is_fall_given = true, .wanted_copies = 2}));
}

TEST_F(ServiceHealthTest, AFollowersCrashWaitsOnlyForAFallThatWasGiven) {
  become_follower();
  EXPECT_TRUE(health_.counts_crash_at_once({}));
  EXPECT_FALSE(health_.counts_crash_at_once({.is_fall_given = true}));
}

TEST_F(ServiceHealthTest, TheRoleIsWhatTheLastHookHasEstablished) {
  EXPECT_EQ(role(), "none");
  order_to_follow();
  health_.on_report(Report::following_failed);
  EXPECT_EQ(role(), "none");
  health_.on_report(Report::followed);
  EXPECT_EQ(role() + " " + health_.expectation().leader, "follower a");
  health_.on_order({.kind = Order::Kind::lead, .value = "b"});
  EXPECT_EQ(role(), "none");
  health_.on_report(Report::promoted);
  EXPECT_EQ(role() + " " + health_.expectation().leader, "leader b");
  health_.on_order({.kind = Order::Kind::stop});
  EXPECT_EQ(role() + health_.expectation().leader, "none");
}

TEST_F(ServiceHealthTest, FailuresOfAPromotionDoNotCountButThoseOfALeaderDo) {
  check(true);
  health_.on_order({.kind = Order::Kind::lead});
  const auto during_promotion = health_.expectation().serial;
  for (int i = 0; i < 5; ++i) EXPECT_EQ(check(false), std::nullopt);
  health_.on_report(Report::promoted);
  EXPECT_EQ(health_.on_check(now_, during_promotion, false), std::nullopt);
  EXPECT_EQ(check(false), std::nullopt);
  EXPECT_EQ(check(false), false);
}

TEST_F(ServiceHealthTest, AFollowerThatFailsByItselfFollowsAgainEachTime) {
  become_follower();
  for (int crash = 0; crash < 10; ++crash) {
    for (int i = 0; i < 20; ++i) check(true);
    check(false);
    EXPECT_EQ(check(false), false);
    EXPECT_EQ(role(), "none");
    EXPECT_EQ(check(true), true);
    EXPECT_TRUE(order_to_follow());
    health_.on_report(Report::followed);
  }
}

TEST_F(ServiceHealthTest, AHookThatRestartsTheServiceMakesNoLoop) {
  EXPECT_EQ(runs_of_restarting_hook(10, 0, 5), 1);
  EXPECT_EQ(runs_of_restarting_hook(2, 0, 20), 1);
  EXPECT_EQ(runs_of_restarting_hook(0, 0, 5), 2);
  Random random(1);
  for (int i = 0; i < 200; ++i) {
    const int hook_s = static_cast<int>(random.below(20));
    const int down_s = static_cast<int>(random.below(static_cast<std::uint64_t>(hook_s) + 10));
    const int up_s = down_s + static_cast<int>(random.below(200));
    EXPECT_LE(runs_of_restarting_hook(hook_s, down_s, up_s), 7)
        << hook_s << " " << down_s << " " << up_s;
  }
}

TEST_F(ServiceHealthTest, AnExcusedServiceInTheWrongRoleIsCorrectedInTheEnd) {
  check(true);
  order_to_follow();
  check(false);
  health_.on_report(Report::followed);
  int failures = 0;
  for (; role() == "follower" && failures < 100; ++failures) check(false);
  EXPECT_EQ(failures, 31);
  EXPECT_EQ(check(true), true);
  EXPECT_TRUE(order_to_follow());
}

}  // namespace
}  // namespace conclave::runner
