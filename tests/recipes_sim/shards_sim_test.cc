#include <cstdint>
#include <iostream>
#include <string>

#include <gtest/gtest.h>

#include "tests/recipes_sim/seeds.h"
#include "tests/recipes_sim/shards_simulation.h"

namespace conclave::sim {
namespace {

TEST(ShardsSimulation, HoldsUnderFaults) {
  const auto [first, last] = seeds(1000);
  ShardsTally sum;
  for (std::uint64_t seed = first; seed <= last; ++seed) {
    const ShardsOutcome outcome = run_shards_simulation(seed);
    for (const std::string& violation : outcome.violations) {
      ADD_FAILURE() << "seed " << seed << ": " << violation
                    << "\nreplay: CONCLAVE_SIM_SEED=" << seed << " build/tests/shards_sim_test";
    }
    if (HasFailure()) return;
    sum.gained += outcome.tally.gained;
    sum.handed_over += outcome.tally.handed_over;
    sum.left += outcome.tally.left;
    sum.sessions_lost += outcome.tally.sessions_lost;
    sum.restored += outcome.tally.restored;
  }
  std::cout << "gained " << sum.gained << ", handed over " << sum.handed_over << ", left "
            << sum.left << ", sessions lost " << sum.sessions_lost << ", restored " << sum.restored
            << "\n";
  if (last - first < 100) return;
  // A run in which nothing happens proves nothing.
  for (const int count : {sum.gained, sum.handed_over, sum.left, sum.sessions_lost, sum.restored}) {
    EXPECT_GT(count, 0);
  }
}

}  // namespace
}  // namespace conclave::sim
