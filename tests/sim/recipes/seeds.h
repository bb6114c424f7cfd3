#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/recipes/simulation.h"

// Runs a simulation on many seeds, within a test case.
namespace conclave::sim {

using SeedRun = std::function<SimReport(std::uint64_t seed)>;

// The first and the last seed to run: CONCLAVE_SIM_SEED=n runs that one alone, CONCLAVE_SIM_SEEDS=n
// runs 1 to n.
std::pair<std::uint64_t, std::uint64_t> seeds(std::uint64_t usually);
// Whether CONCLAVE_SIM_SEED is set, so that the run should print what happens.
bool is_replay();

// Runs seeds(usually), and fails the test at a violation, with the command that repeats it.
// A run in which nothing happens proves nothing, so each of `must_happen` must have been counted,
// unless the environment asks for only a few seeds. It tries up to ten times `usually` for that.
// It prints a digest of what each run has counted, which a refactoring must not change.
void expect_no_violation(std::uint64_t usually, const SeedRun& run,
                         const std::vector<std::string>& must_happen);

enum class FoundBy { any, assertion };

struct PlantedBug {
  std::string name;
  bool* is_on;
  std::string violation{};  // if set, a run counts only if its first violation has this text
  FoundBy found_by = FoundBy::any;
};
// For a list of bugs: {PLANTED_BUG(session, ignore_expiry)}, or {PLANTED_BUG(…), "its violation"}.
#define PLANTED_BUG(room, bug) #bug, &::conclave::planted::room::bug

// Turns on each bug in turn, and fails the test unless one of the first `seeds_max` seeds finds it.
// That seed must pass without the bug. A failed CONCLAVE_CHECK finds a bug too, whatever its
// `violation`, and the output says which bugs were found so. But that proves nothing about the
// checker of `run`, so the checker itself must find at least one of `bugs`. A list is exempt
// if all its bugs are marked FoundBy::assertion. Another list must then test the same checker.
void expect_bugs_found(std::uint64_t seeds_max, const SeedRun& run,
                       const std::vector<PlantedBug>& bugs);

}  // namespace conclave::sim
