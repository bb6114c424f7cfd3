#include "conclave/replica/leases/lease_walks.h"

#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "tests/support/message_text.h"

namespace conclave::replica {
namespace {

using etcdserverpb::LeaseLeasesResponse;
using etcdserverpb::LeaseTimeToLiveRequest;
using etcdserverpb::LeaseTimeToLiveResponse;

constexpr std::int64_t kNow_ms = 1'000'000;

// Returns how many steps it took.
template <class Walk, class Between>
int run(Walk& walk, Between between) {
  for (int steps = 1;; ++steps) {
    mvcc::WalkBudget budget{10, 1 << 20};
    const api::Reply<bool> done = walk.step(budget);
    EXPECT_TRUE(done);
    if (!done || *done) return steps;
    between(steps);
  }
}

TEST(LeaseKeysWalkTest, TellsTheKeysInSteps) {
  lease::Lessor lessor;
  ASSERT_TRUE(lessor.grant(7, 100, kNow_ms));
  for (int i = 100; i < 200; ++i) lessor.attach(7, "k" + std::to_string(i));
  LeaseTimeToLiveRequest request;
  request.set_id(7);
  request.set_keys(true);
  LeaseTimeToLiveResponse response;
  LeaseKeysWalk walk(lessor, request, response, kNow_ms + 30'000);
  const int steps =
      run(walk, [&](int step) { lessor.detach(7, "k" + std::to_string(100 + step)); });
  EXPECT_GT(steps, 9);
  EXPECT_EQ(response.ttl(), 70);
  EXPECT_EQ(response.grantedttl(), 100);
  EXPECT_EQ(response.keys_size(), 100) << "the keys that went had been told";
  EXPECT_TRUE(std::ranges::is_sorted(response.keys()));
}

TEST(LeaseKeysWalkTest, ALeaseThatEndsMeanwhileIsNotKnown) {
  lease::Lessor lessor;
  ASSERT_TRUE(lessor.grant(7, 100, kNow_ms));
  for (int i = 100; i < 200; ++i) lessor.attach(7, "k" + std::to_string(i));
  LeaseTimeToLiveRequest request;
  request.set_id(7);
  request.set_keys(true);
  LeaseTimeToLiveResponse response;
  LeaseKeysWalk walk(lessor, request, response, kNow_ms);
  EXPECT_EQ(run(walk, [&](int) { EXPECT_TRUE(lessor.revoke(7)); }), 2);
  EXPECT_EQ(test::message_text(response), "ID: 7 TTL: -1");
}

TEST(LeasesWalkTest, TellsEachLeaseOnceWhileTheyAreRenewed) {
  lease::Lessor lessor;
  for (std::int64_t id = 1; id <= 200; ++id) ASSERT_TRUE(lessor.grant(id, 100 + id, kNow_ms));
  LeaseLeasesResponse response;
  LeasesWalk walk(lessor, response);
  const int steps = run(walk, [&](int step) {
    const std::vector<std::int64_t> renewed{step, 200 - step};
    lessor.renew(renewed, kNow_ms + step * 20'000);
  });
  EXPECT_GT(steps, 19);
  std::set<std::int64_t> ids;
  for (const auto& lease : response.leases()) {
    EXPECT_TRUE(ids.insert(lease.id()).second) << lease.id() << " is told twice";
  }
  EXPECT_EQ(ids.size(), 200U);
}

}  // namespace
}  // namespace conclave::replica
