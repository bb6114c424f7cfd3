#include "conclave/front/connections/liveness.h"

#include <gtest/gtest.h>

namespace conclave::front {
namespace {

using std::chrono::seconds;
using Verdict = Liveness::Verdict;

constexpr Time kBegin{std::chrono::hours(1)};

TEST(Liveness, ASilentClientIsPingedAndThenGivenUp) {
  Liveness liveness({.ping_interval = seconds(60), .ping_timeout = seconds(20)}, kBegin);
  EXPECT_EQ(liveness.judge(kBegin + seconds(59)), Verdict::fine);
  EXPECT_EQ(liveness.judge(kBegin + seconds(60)), Verdict::ping);
  EXPECT_EQ(liveness.judge(kBegin + seconds(79)), Verdict::fine);
  EXPECT_EQ(liveness.judge(kBegin + seconds(80)), Verdict::gone);
}

TEST(Liveness, AnythingThatComesIsAnAnswer) {
  Liveness liveness({.ping_interval = seconds(60), .ping_timeout = seconds(20)}, kBegin);
  ASSERT_EQ(liveness.judge(kBegin + seconds(60)), Verdict::ping);
  liveness.on_received(kBegin + seconds(61));
  EXPECT_EQ(liveness.judge(kBegin + seconds(120)), Verdict::fine);
  EXPECT_EQ(liveness.judge(kBegin + seconds(121)), Verdict::ping);
  EXPECT_EQ(liveness.judge(kBegin + seconds(141)), Verdict::gone);
}

TEST(Liveness, ZeroMeansNever) {
  Liveness deaf({}, kBegin);
  EXPECT_EQ(deaf.judge(kBegin + std::chrono::hours(1000)), Verdict::fine);
  Liveness patient({.ping_interval = seconds(60)}, kBegin);
  EXPECT_EQ(patient.judge(kBegin + seconds(60)), Verdict::ping);
  EXPECT_EQ(patient.judge(kBegin + std::chrono::hours(1000)), Verdict::fine);
}

TEST(Liveness, ClientsMayPingSoOftenOnly) {
  Liveness liveness({.ping_interval_min = seconds(5)}, kBegin);
  Time now = kBegin;
  for (int i = 0; i < 10; ++i) EXPECT_TRUE(liveness.allows_ping(now += seconds(5), 0));
  EXPECT_TRUE(liveness.allows_ping(now += seconds(4), 0));
  EXPECT_TRUE(liveness.allows_ping(now += seconds(4), 0));
  EXPECT_FALSE(liveness.allows_ping(now += seconds(4), 0));
}

TEST(Liveness, PingsBetweenAnswersAreFree) {
  Liveness liveness({.ping_interval_min = seconds(5)}, kBegin);
  for (std::uint64_t answers = 0; answers < 10; ++answers) {
    for (int i = 0; i < 3; ++i) EXPECT_TRUE(liveness.allows_ping(kBegin, answers));
  }
  EXPECT_FALSE(liveness.allows_ping(kBegin, 9));
}

}  // namespace
}  // namespace conclave::front
