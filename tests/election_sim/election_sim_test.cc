#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/election/planted_bugs.h"
#include "conclave/runner/planted_bugs.h"

#include "tests/election_sim/election_simulation.h"
#include "tests/recipes_sim/seeds.h"

namespace conclave::sim {
namespace {

TEST(ElectionSimulation, HoldsUnderFaults) {
  const auto [first, last] = seeds(200);
  std::map<std::string, int> sum;
  int failures = 0;
  for (std::uint64_t seed = first; seed <= last && failures < 20; ++seed) {
    const ElectionOutcome outcome = run_election_simulation(seed, {.traces = first == last});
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
        "foreign leaders followed", "candidates finished", "demotions left to the guardian",
        "turns lost with the store"}) {
    EXPECT_GT(sum[what], 0) << what;
  }
  for (int reason = 0; reason < 6; ++reason) {
    EXPECT_GT(sum["stops for reason " + std::to_string(reason)], 0) << reason;
  }
}

TEST(ElectionSimulation, FindsEachPlantedBug) {
  struct Case {
    bool* bug;
    std::string violation;
    bool checks_ranks = true;  // false: that milder violation would mostly come first
  };
  const std::vector<Case> cases{
      {&election::planted_bugs.ignores_priority, "a better one waits"},
      {&election::planted_bugs.passes_given_turn, "passes on a turn it was given"},
      {&election::planted_bugs.leads_after_unanswered_pass, "loses the turn before its demotion",
       false},
      {&election::planted_bugs.displaces_strangers, "though it takes no part"},
      {&election::planted_bugs.preempts_operators_choice, "undoes an operator's hand-over"},
      {&election::planted_bugs.preempts_without_end, "round and round"},
      {&election::planted_bugs.hands_over_undemoted, "loses the turn before its demotion"},
      {&election::planted_bugs.stands_undemoted, "stands before its demotion"},
      {&election::planted_bugs.ill_leader_stays, "goes on leading"},
      {&election::planted_bugs.follows_unpromoted, "whose promotion has not succeeded"},
      {&election::planted_bugs.announces_unpromoted, "announced before its promotion"},
      {&election::planted_bugs.demotes_announced, "demoted while it is announced"},
      {&election::planted_bugs.ignores_inherited_demotion, "an inherited demotion due"},
      {&election::planted_bugs.revokes_undemoted, "revokes its lease"},
      {&runner::planted_bugs.failed_demotion_counts, "skips a demotion"},
      {&runner::planted_bugs.demotes_on_order_only, "is too late"},
      {&runner::planted_bugs.demotion_outlasts_deadline, "outlasts its deadline"}};
  for (std::size_t i = 0; i < cases.size(); ++i) {
    *cases[i].bug = true;
    bool found = false;
    for (std::uint64_t seed = 1; seed <= 2000 && !found; ++seed) {
      const std::vector<std::string> violations =
          run_election_simulation(seed, {.settles = false, .checks_ranks = cases[i].checks_ranks})
              .violations;
      found = !violations.empty() && violations[0].find(cases[i].violation) != std::string::npos;
      if (found) RecordProperty("seed_of_bug_" + std::to_string(i), static_cast<int>(seed));
    }
    *cases[i].bug = false;
    EXPECT_TRUE(found) << "bug " << i << ": " << cases[i].violation;
  }
}

}  // namespace
}  // namespace conclave::sim
