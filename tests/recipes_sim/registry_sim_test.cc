#include <cstdint>
#include <iostream>
#include <string>

#include <gtest/gtest.h>

#include "tests/recipes_sim/registry_simulation.h"
#include "tests/recipes_sim/seeds.h"

namespace conclave::sim {
namespace {

TEST(RegistrySimulation, HoldsUnderFaults) {
  const auto [first, last] = seeds(1000);
  RegistryTally sum;
  for (std::uint64_t seed = first; seed <= last; ++seed) {
    const RegistryOutcome outcome = run_registry_simulation(seed);
    for (const std::string& violation : outcome.violations) {
      ADD_FAILURE() << "seed " << seed << ": " << violation
                    << "\nreplay: CONCLAVE_SIM_SEED=" << seed << " build/tests/registry_sim_test";
    }
    if (HasFailure()) return;
    sum.announced += outcome.tally.announced;
    sum.taken_over += outcome.tally.taken_over;
    sum.withdrawn += outcome.tally.withdrawn;
    sum.views += outcome.tally.views;
    sum.kept += outcome.tally.kept;
    sum.resumed += outcome.tally.resumed;
    sum.restored += outcome.tally.restored;
    sum.wiped += outcome.tally.wiped;
    sum.filled += outcome.tally.filled;
  }
  std::cout << "announced " << sum.announced << ", taken over " << sum.taken_over << ", withdrawn "
            << sum.withdrawn << ", views " << sum.views << ", with missing instances " << sum.kept
            << ", directories with a copy " << sum.resumed << ", restored " << sum.restored
            << ", wiped " << sum.wiped << ", filled " << sum.filled << "\n";
  if (last - first < 100) return;
  // A run in which nothing happens proves nothing.
  for (const int count : {sum.announced, sum.taken_over, sum.withdrawn, sum.views, sum.kept,
                          sum.resumed, sum.restored, sum.wiped, sum.filled}) {
    EXPECT_GT(count, 0);
  }
}

// In this seed the store answers an announcement, and goes back to a backup before the watch of the
// announcing process has seen it.
TEST(RegistrySimulation, AnAnnouncementThatARestoreUndoesIsRepeated) {
  for (const std::string& violation : run_registry_simulation(15248).violations) {
    ADD_FAILURE() << violation;
  }
}

}  // namespace
}  // namespace conclave::sim
