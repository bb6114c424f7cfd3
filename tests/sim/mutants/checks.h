#pragma once

#include <cstdint>

namespace conclave::mutants {

// The beginnings of the lines that the checks print: the current check, and what it found. A broken
// invariant ends the process; then the last "at" line names the check that found it.
inline constexpr char kAt[] = "mutants: at ";
inline constexpr char kFound[] = "mutants: found ";

// Runs the checks in a fixed order until one finds something: `sim_seeds` seeds of the simulated
// cluster, the schedules of known bugs, and then the core's other tests, the fast ones first.
// Returns whether one found something. Call it once per process.
bool run_checks(std::uint64_t sim_seeds);

}  // namespace conclave::mutants
