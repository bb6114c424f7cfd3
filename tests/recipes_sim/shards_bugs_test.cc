#include <cstdint>
#include <iostream>

#include <gtest/gtest.h>

#include "conclave/shards/planted_bugs.h"

#include "tests/recipes_sim/shards_simulation.h"

// Proves that the simulation finds bugs: each of these is found, and without one there is nothing
// to find.
namespace conclave::sim {
namespace {

constexpr std::uint64_t kSeedsMax = 600;

// The first seed that finds a violation; 0: none.
std::uint64_t first_finding(const shards::PlantedBugs& bugs) {
  shards::planted_bugs = bugs;
  std::uint64_t found = 0;
  for (std::uint64_t seed = 1; seed <= kSeedsMax && found == 0; ++seed) {
    const ShardsOutcome outcome = run_shards_simulation(seed);
    if (outcome.violations.empty()) continue;
    found = seed;
    std::cout << "seed " << seed << ": " << outcome.violations.front() << "\n";
  }
  shards::planted_bugs = {};
  return found;
}

TEST(ShardsBugs, NoneIsFoundWhereNoneIs) {
  EXPECT_EQ(first_finding({}), 0U);
}

TEST(ShardsBugs, HandOverEarly) {
  EXPECT_NE(first_finding({.hand_over_early = true}), 0U);
}

TEST(ShardsBugs, TakeWithoutLook) {
  EXPECT_NE(first_finding({.take_without_look = true}), 0U);
}

TEST(ShardsBugs, JoinUndamped) {
  EXPECT_NE(first_finding({.join_undamped = true}), 0U);
}

TEST(ShardsBugs, TakeAfterLeaving) {
  EXPECT_NE(first_finding({.take_after_leaving = true}), 0U);
}

TEST(ShardsBugs, IgnoreBalance) {
  EXPECT_NE(first_finding({.ignore_balance = true}), 0U);
}

TEST(ShardsBugs, JoinBesidePredecessor) {
  EXPECT_NE(first_finding({.join_beside_predecessor = true}), 0U);
}

TEST(ShardsBugs, ExpectNobodyBack) {
  EXPECT_NE(first_finding({.expect_nobody_back = true}), 0U);
}

TEST(ShardsBugs, HandOverWhenFull) {
  EXPECT_NE(first_finding({.hand_over_when_full = true}), 0U);
}

}  // namespace
}  // namespace conclave::sim
