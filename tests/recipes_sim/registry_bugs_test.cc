#include <cstdint>
#include <iostream>

#include <gtest/gtest.h>

#include "conclave/registry/planted_bugs.h"

#include "tests/recipes_sim/registry_simulation.h"

// Proves that the simulation finds bugs: each of these is found, and without one there is nothing
// to find.
namespace conclave::sim {
namespace {

constexpr std::uint64_t kSeedsMax = 600;

// The first seed that finds a violation; 0: none.
std::uint64_t first_finding(const registry::PlantedBugs& bugs) {
  registry::planted_bugs = bugs;
  std::uint64_t found = 0;
  for (std::uint64_t seed = 1; seed <= kSeedsMax && found == 0; ++seed) {
    const RegistryOutcome outcome = run_registry_simulation(seed);
    if (outcome.violations.empty()) continue;
    found = seed;
    std::cout << "seed " << seed << ": " << outcome.violations.front() << "\n";
  }
  registry::planted_bugs = {};
  return found;
}

TEST(RegistryBugs, NoneIsFoundWhereNoneIs) {
  EXPECT_EQ(first_finding({}), 0U);
}

TEST(RegistryBugs, TakeBack) {
  EXPECT_NE(first_finding({.take_back = true}), 0U);
}

TEST(RegistryBugs, WithdrawAnybody) {
  EXPECT_NE(first_finding({.withdraw_anybody = true}), 0U);
}

TEST(RegistryBugs, ForgetLateRequests) {
  EXPECT_NE(first_finding({.forget_late_requests = true}), 0U);
}

TEST(RegistryBugs, StayOnOldLease) {
  EXPECT_NE(first_finding({.stay_on_old_lease = true}), 0U);
}

TEST(RegistryBugs, WithdrawInSilence) {
  EXPECT_NE(first_finding({.withdraw_in_silence = true}), 0U);
}

TEST(RegistryBugs, KeepAfterGap) {
  EXPECT_NE(first_finding({.keep_after_gap = true}), 0U);
}

TEST(RegistryBugs, BelieveEmptiness) {
  EXPECT_NE(first_finding({.believe_emptiness = true}), 0U);
}

TEST(RegistryBugs, KeepForEver) {
  EXPECT_NE(first_finding({.keep_for_ever = true}), 0U);
}

TEST(RegistryBugs, TrustOldCopy) {
  EXPECT_NE(first_finding({.trust_old_copy = true}), 0U);
}

TEST(RegistryBugs, ForgetOverride) {
  EXPECT_NE(first_finding({.forget_override = true}), 0U);
}

TEST(RegistryBugs, BelieveRestore) {
  EXPECT_NE(first_finding({.believe_restore = true}), 0U);
}

TEST(RegistryBugs, BelieveBackup) {
  EXPECT_NE(first_finding({.believe_backup = true}), 0U);
}

TEST(RegistryBugs, StayUpWhenFull) {
  EXPECT_NE(first_finding({.stay_up_when_full = true}), 0U);
}

TEST(RegistryBugs, ExpireWhenFull) {
  EXPECT_NE(first_finding({.expire_when_full = true}), 0U);
}

}  // namespace
}  // namespace conclave::sim
