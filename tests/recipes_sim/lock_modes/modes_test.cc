// One program for both: with every switch off, these sources do what the shipped ones do.

#include <cstdint>

#include <gtest/gtest.h>

#include "conclave/lock/planted_bugs.h"
#include "conclave/machine/planted_bugs.h"
#include "conclave/session/planted_bugs.h"

#include "tests/recipes_sim/lock_modes/modes_simulation.h"
#include "tests/recipes_sim/seeds.h"

namespace conclave::sim {
namespace {

ModesOutcome run_modes_seed(std::uint64_t seed) {
  return run_modes_simulation(seed, /*calm=*/seed % 3 == 0);
}

TEST(LockModes, HoldUnderFaults) {
  const auto [first, last] = seeds(120);
  std::map<std::string, int> sum;
  for (std::uint64_t seed = first; seed <= last; ++seed) {
    const ModesOutcome outcome = run_modes_seed(seed);
    ASSERT_TRUE(outcome.violations.empty())
        << "CONCLAVE_SIM_SEED=" << seed << ": " << outcome.violations.front();
    for (const auto& [kind, count] : outcome.counts) sum[kind] += count;
  }
  if (last - first < 100) return;
  for (const char* kind : {"readers", "writers", "sets", "downgrades", "detached", "stale tokens",
                           "changes", "cancelled", "timed_out", "would_block"}) {
    EXPECT_GT(sum[kind], 0) << kind;
  }
}

TEST(LockModes, PlantedBugsAreFound) {
  session::PlantedBugs& turns = session::planted_bugs;
  locks::PlantedBugs& tokens = locks::planted_bugs;
  machine::PlantedBugs& waits = machine::planted_bugs;
  int number = 0;
  for (bool* bug :
       {&turns.reader_passes_foreigners, &turns.reader_passes_waiting_writer,
        &turns.reader_reads_one_page, &turns.reader_misses_downgrade, &turns.set_waits_for_first,
        &turns.set_waits_for_younger, &turns.set_leaves_keys, &turns.set_drops_all_on_loss,
        &turns.cancel_only_answers, &tokens.stale_token_takes_head, &tokens.detach_keeps_lease,
        &tokens.renew_ignores_missing, &tokens.rewrite_unguarded, &waits.wait_misses_earlier_change,
        &waits.failed_wait_stays}) {
    ++number;
    *bug = true;
    bool found = false;
    for (std::uint64_t seed = 1; seed <= 300 && !found; ++seed) {
      const ModesOutcome outcome = run_modes_seed(seed);
      found = !outcome.violations.empty();
      if (found) std::cout << number << ": seed " << seed << ": " << outcome.violations[0] << "\n";
    }
    *bug = false;
    EXPECT_TRUE(found) << "bug " << number;
  }
}

}  // namespace
}  // namespace conclave::sim
