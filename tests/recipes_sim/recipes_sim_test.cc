#include <cstdint>
#include <string>

#include <gtest/gtest.h>

#include "tests/recipes_sim/lock_simulation.h"
#include "tests/recipes_sim/seeds.h"

namespace conclave::sim {
namespace {

std::string replay_line(std::uint64_t seed) {
  return "replay: CONCLAVE_SIM_SEED=" + std::to_string(seed) +
         " build/tests/recipes_sim_test --gtest_filter=LockSimulation.HoldsUnderFaults";
}

TEST(LockSimulation, HoldsUnderFaults) {
  const auto [first, last] = seeds(2000);
  Tally sum;
  for (std::uint64_t seed = first; seed <= last; ++seed) {
    const Outcome outcome = run_lock_simulation(seed);
    for (const std::string& violation : outcome.violations) {
      ADD_FAILURE() << "seed " << seed << ": " << violation << "\n" << replay_line(seed);
    }
    if (HasFailure()) return;
    sum.granted += outcome.tally.granted;
    sum.would_block += outcome.tally.would_block;
    sum.timed_out += outcome.tally.timed_out;
    sum.cancelled += outcome.tally.cancelled;
    sum.taken += outcome.tally.taken;
    sum.failed += outcome.tally.failed;
    sum.writes += outcome.tally.writes;
    sum.writes_refused += outcome.tally.writes_refused;
    sum.sessions_lost += outcome.tally.sessions_lost;
  }
  std::cout << "granted " << sum.granted << ", would_block " << sum.would_block << ", timed_out "
            << sum.timed_out << ", cancelled " << sum.cancelled << ", taken " << sum.taken
            << ", failed " << sum.failed << ", writes " << sum.writes << ", refused by guard "
            << sum.writes_refused << ", sessions lost " << sum.sessions_lost << "\n";
  if (last - first < 100) return;
  // A run in which nothing happens proves nothing.
  for (const int count : {sum.granted, sum.would_block, sum.timed_out, sum.cancelled, sum.taken,
                          sum.failed, sum.writes, sum.writes_refused, sum.sessions_lost}) {
    EXPECT_GT(count, 0);
  }
}

TEST(LockSimulation, LosesNothingInCalm) {
  for (std::uint64_t seed = 1; seed <= 50; ++seed) {
    const Outcome outcome = run_lock_simulation(seed, true);
    EXPECT_TRUE(outcome.violations.empty()) << "seed " << seed << ": " << outcome.violations[0];
    EXPECT_GT(outcome.tally.granted, 20) << "seed " << seed;
    EXPECT_EQ(outcome.tally.sessions_lost, 0) << "seed " << seed;
    EXPECT_EQ(outcome.tally.writes_refused, 0) << "seed " << seed;
    EXPECT_EQ(outcome.tally.taken, 0) << "seed " << seed;
    EXPECT_EQ(outcome.tally.failed, 0) << "seed " << seed;
  }
}

}  // namespace
}  // namespace conclave::sim
