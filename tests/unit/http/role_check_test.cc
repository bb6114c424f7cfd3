#include "conclave/http/role_check.h"

#include <cstdint>
#include <string>
#include <utility>

#include <gtest/gtest.h>

#include "conclave/base/random.h"

namespace conclave::http {
namespace {

using election::Serving;

constexpr Serving kLeading{.is_healthy = true, .leads = true};
constexpr Serving kFollowing{.is_healthy = true, .follows = true};
constexpr Serving kWaiting{.is_healthy = true};

int role_status(const std::string& target, const Serving& serving, std::string method = "GET") {
  Request request{.method = std::move(method)};
  EXPECT_TRUE(read_target(target, request)) << target;
  return role_response(request, serving).status;
}

Serving behind_by(std::int64_t lag) {
  return {.is_healthy = true, .follows = true, .lag = lag};
}

TEST(RoleCheckTest, EachPathPassesOnlyForItsRoles) {
  const struct {
    const char* target;
    int leading, following, waiting, unhealthy;
  } rows[] = {{"/", 200, 503, 503, 503},
              {"/primary", 200, 503, 503, 503},
              {"/primary/", 200, 503, 503, 503},
              {"/primary?tag_dc=a&lag=x", 200, 503, 503, 503},
              {"/master", 200, 503, 503, 503},
              {"/leader", 200, 503, 503, 503},
              {"/read-write", 200, 503, 503, 503},
              {"/replica", 503, 200, 503, 503},
              {"/replica?lag=", 503, 200, 503, 503},
              {"/replica?lag=1TB", 503, 503, 503, 503},
              {"/replica?tag_dc=a", 503, 503, 503, 503},
              {"/read-only", 200, 200, 503, 503},
              {"/read-only?lag=0", 200, 503, 503, 503},
              {"/read-only?tag_dc=a", 503, 503, 503, 503},
              {"/read-only-sync", 200, 503, 503, 503},
              {"/health", 200, 200, 200, 503},
              {"/sync", 404, 404, 404, 404},
              {"/async", 404, 404, 404, 404},
              {"/quorum", 404, 404, 404, 404},
              {"/standby-leader", 404, 404, 404, 404},
              {"/patroni", 404, 404, 404, 404}};
  for (const auto& row : rows) {
    for (const char* method : {"GET", "OPTIONS"}) {
      EXPECT_EQ(role_status(row.target, kLeading, method), row.leading) << row.target;
      EXPECT_EQ(role_status(row.target, kFollowing, method), row.following) << row.target;
      EXPECT_EQ(role_status(row.target, kWaiting, method), row.waiting) << row.target;
      EXPECT_EQ(role_status(row.target, {}, method), row.unhealthy) << row.target;
    }
    EXPECT_EQ(role_status(row.target, kLeading, "POST"), 405);
  }
}

TEST(RoleCheckTest, TheLimitOfTheLagIsExactInEveryUnit) {
  Random random(1);
  const std::pair<const char*, int> units[] = {{"", 0},    {"B", 0},    {"kB", 10},
                                               {"MB", 20}, {"+GB", 30}, {"TB", 40}};
  for (int round = 0; round < 100; ++round) {
    const auto number = static_cast<std::int64_t>(random.next() % 4096);
    for (const auto& [unit, bits] : units) {
      const std::string target = "/replica?lag=" + std::to_string(number) + unit;
      EXPECT_EQ(role_status(target, behind_by(number << bits)), 200) << target;
      EXPECT_EQ(role_status(target, behind_by((number << bits) + 1)), 503) << target;
    }
  }
  EXPECT_EQ(role_status("/replica?lag=1.5kB", behind_by(1536)), 200);
  EXPECT_EQ(role_status("/replica?lag=1.5kB", behind_by(1537)), 503);
}

TEST(RoleCheckTest, AMistypedLimitIsNotTakenForNoLimit) {
  for (const std::string limit : {"MB", "1mb", "1M", "1MBs", "inf", "nan", "1e999", "1%00"}) {
    EXPECT_EQ(role_status("/replica?lag=" + limit, behind_by(0)), 400) << limit;
  }
}

}  // namespace
}  // namespace conclave::http
