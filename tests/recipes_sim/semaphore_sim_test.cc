#include <cstdint>
#include <iostream>
#include <string>

#include <gtest/gtest.h>

#include "tests/recipes_sim/seeds.h"
#include "tests/recipes_sim/semaphore_simulation.h"

namespace conclave::sim {
namespace {

TEST(SemaphoreSimulation, HoldsUnderFaults) {
  const auto [first, last] = seeds(1000);
  SemaphoreTally sum;
  for (std::uint64_t seed = first; seed <= last; ++seed) {
    const SemaphoreOutcome outcome = run_semaphore_simulation(seed);
    for (const std::string& violation : outcome.violations) {
      ADD_FAILURE() << "seed " << seed << ": " << violation
                    << "\nreplay: CONCLAVE_SIM_SEED=" << seed << " build/tests/semaphore_sim_test";
    }
    if (HasFailure()) return;
    sum.granted += outcome.tally.granted;
    sum.ended += outcome.tally.ended;
    sum.too_heavy += outcome.tally.too_heavy;
    sum.failures += outcome.tally.failures;
    sum.freezes += outcome.tally.freezes;
    sum.new_limits += outcome.tally.new_limits;
    sum.taken_up += outcome.tally.taken_up;
    sum.sessions_lost += outcome.tally.sessions_lost;
  }
  std::cout << "granted " << sum.granted << ", ended " << sum.ended << ", too heavy "
            << sum.too_heavy << ", failures " << sum.failures << ", freezes " << sum.freezes
            << ", new limits " << sum.new_limits << ", taken up " << sum.taken_up
            << ", sessions lost " << sum.sessions_lost << "\n";
  if (last - first < 100) return;
  // A run in which nothing happens proves nothing.
  for (const int count : {sum.granted, sum.ended, sum.too_heavy, sum.failures, sum.freezes,
                          sum.new_limits, sum.taken_up, sum.sessions_lost}) {
    EXPECT_GT(count, 0);
  }
}

}  // namespace
}  // namespace conclave::sim
