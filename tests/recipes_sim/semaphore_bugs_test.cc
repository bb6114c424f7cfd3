#include <cstdint>
#include <iostream>
#include <memory>

#include <gtest/gtest.h>

#include "conclave/semaphore/permit_machine.h"
#include "conclave/semaphore/planted_bugs.h"

#include "tests/recipes_sim/recipe_process.h"
#include "tests/recipes_sim/semaphore_simulation.h"

// Proves that the simulation finds bugs: each of these is found, and without one there is nothing
// to find.
namespace conclave::sim {
namespace {

constexpr std::uint64_t kSeedsMax = 600;

// The first seed that finds a violation; 0: none.
std::uint64_t first_finding(const semaphore::PlantedBugs& bugs) {
  semaphore::planted_bugs = bugs;
  std::uint64_t found = 0;
  for (std::uint64_t seed = 1; seed <= kSeedsMax && found == 0; ++seed) {
    const SemaphoreOutcome outcome = run_semaphore_simulation(seed);
    if (outcome.violations.empty()) continue;
    found = seed;
    std::cout << "seed " << seed << ": " << outcome.violations.front() << "\n";
  }
  semaphore::planted_bugs = {};
  return found;
}

TEST(SemaphoreBugs, NoneIsFoundWhereNoneIs) {
  EXPECT_EQ(first_finding({}), 0U);
}

TEST(SemaphoreBugs, OverlookNewerHolders) {
  EXPECT_NE(first_finding({.overlook_newer_holders = true}), 0U);
}

TEST(SemaphoreBugs, OverlookNewLimit) {
  EXPECT_NE(first_finding({.overlook_new_limit = true}), 0U);
}

TEST(SemaphoreBugs, SleepThroughNewLimit) {
  EXPECT_NE(first_finding({.sleep_through_new_limit = true}), 0U);
}

TEST(SemaphoreBugs, ForgetOwnPermit) {
  EXPECT_NE(first_finding({.forget_own_permit = true}), 0U);
}

TEST(SemaphoreBugs, EnterBesideOwnPermit) {
  EXPECT_NE(first_finding({.enter_beside_own_permit = true}), 0U);
}

TEST(SemaphoreBugs, ZoneCheckedOnce) {
  EXPECT_NE(first_finding({.zone_checked_once = true}), 0U);
}

TEST(SemaphoreBugs, OvertakeAtGate) {
  EXPECT_NE(first_finding({.overtake_at_gate = true}), 0U);
}

TEST(SemaphoreBugs, LeaveKeys) {
  EXPECT_NE(first_finding({.leave_keys = true}), 0U);
}

TEST(SemaphoreBugs, ForgetLateRequests) {
  EXPECT_NE(first_finding({.forget_late_requests = true}), 0U);
}

TEST(SemaphoreBugs, ForgetTheDead) {
  EXPECT_NE(first_finding({.forget_the_dead = true}), 0U);
}

class TwoPermits final : public RecipeProcess {
 public:
  using RecipeProcess::RecipeProcess;

  // Whether a waiter gets in after the death of a holder has spent the failure budget.
  bool is_admitted_after_a_death(ModelServer& server) {
    has_session();
    pass_time();
    const auto holder = ask();
    const auto waiter = ask();
    EXPECT_TRUE(holder->valid());
    EXPECT_TRUE(server.store().txn({.success = {Delete{.key = holder->key()}}}));
    pass_time();
    return waiter->valid();
  }

 private:
  void pass_time() {
    const Instant end = world_.now() + std::chrono::milliseconds(200);
    while (world_.step(end)) {
    }
  }
  std::shared_ptr<session::Claim> ask() {
    const SemaphoreLimit limit{.total = {1}, .failure_budget = 1};
    auto permit = semaphore::make_permit(session_, {.demand = {.name = "s", .limit = limit}});
    permit->start([](const Result<void>&) {}, nullptr);
    pass_time();
    return permit;
  }
};

TEST(SemaphoreBugs, AdmitBeforeCounting) {
  for (const bool planted : {true, false}) {
    semaphore::planted_bugs = {.admit_before_counting = planted};
    World world(1);
    ModelServer server(world);
    int sessions_lost = 0;
    TwoPermits process(server, {}, /*calm=*/true, sessions_lost);
    EXPECT_EQ(process.is_admitted_after_a_death(server), planted);
  }
}

}  // namespace
}  // namespace conclave::sim
