#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/election/planted_bugs.h"

#include "tests/election_sim/election_simulation.h"
#include "tests/recipes_sim/seeds.h"

namespace conclave::sim {
namespace {

TEST(ElectionSimulation, HoldsUnderFaults) {
  const auto [first, last] = seeds(300);
  std::map<std::string, int> sum;
  int failures = 0;
  for (std::uint64_t seed = first; seed <= last && failures < 20; ++seed) {
    const ElectionOutcome outcome = run_election_simulation(seed, first == last);
    for (const auto& [what, count] : outcome.tally) sum[what] += count;
    if (outcome.violations.empty()) continue;
    ++failures;
    ADD_FAILURE() << "seed " << seed << ": " << outcome.violations.front()
                  << "\nreplay: CONCLAVE_SIM_SEED=" << seed << " build/tests/election_sim_test";
  }
  if (HasFailure() || last - first < 50) return;
  // A run in which nothing happens proves nothing.
  for (const char* what :
       {"terms", "terms resumed", "turns passed", "preemptions", "hand-overs", "hand-overs at once",
        "hand-overs cancelled", "hand-overs past a stranger", "leaders followed",
        "foreign leaders followed", "candidates finished"}) {
    EXPECT_GT(sum[what], 0) << what;
  }
  for (int reason = 0; reason < 6; ++reason) {
    EXPECT_GT(sum["stops for reason " + std::to_string(reason)], 0) << reason;
  }
}

TEST(ElectionSimulation, FindsEachPlantedBug) {
  using election::PlantedBugs;
  struct Case {
    bool PlantedBugs::*bug;
    std::string violation;
  };
  const std::vector<Case> cases{
      {&PlantedBugs::ignores_priority, "a better one waits"},
      {&PlantedBugs::passes_given_turn, "passes on a turn it was given"},
      {&PlantedBugs::leads_after_unanswered_pass, "loses the turn before its demotion"},
      {&PlantedBugs::displaces_strangers, "though it takes no part"},
      {&PlantedBugs::preempts_operators_choice, "undoes an operator's hand-over"},
      {&PlantedBugs::preempts_without_end, "round and round"},
      {&PlantedBugs::hands_over_undemoted, "loses the turn before its demotion"},
      {&PlantedBugs::stands_undemoted, "stands before its demotion"},
      {&PlantedBugs::ill_leader_stays, "goes on leading"},
      {&PlantedBugs::follows_unpromoted, "whose promotion has not succeeded"},
      {&PlantedBugs::announces_unpromoted, "announced before its promotion"},
      {&PlantedBugs::demotes_announced, "demoted while it is announced"}};
  for (std::size_t i = 0; i < cases.size(); ++i) {
    election::planted_bugs.*cases[i].bug = true;
    bool found = false;
    for (std::uint64_t seed = 1; seed <= 500 && !found; ++seed) {
      const std::vector<std::string> violations = run_election_simulation(seed).violations;
      found = !violations.empty() && violations[0].find(cases[i].violation) != std::string::npos;
    }
    election::planted_bugs = {};
    EXPECT_TRUE(found) << "bug " << i << ": " << cases[i].violation;
  }
}

}  // namespace
}  // namespace conclave::sim
