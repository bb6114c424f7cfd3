#pragma once

#include <cstdint>
#include <string_view>

namespace conclave::mutants {

// The beginnings of the lines that the checks print: the current check, and what it found. A broken
// invariant ends the process; then the last "at" line names the check that found it.
inline constexpr char kAt[] = "mutants: at ";
inline constexpr char kFound[] = "mutants: found ";

// A bug that an assertion or a unit test finds proves nothing about the simulation's checkers. So
// some bugs must be found by a certain checker. Returns a part of that checker's message, or
// nothing if any check may find `bug`, as it may if the seeds are too few.
std::string_view required_violation(std::string_view bug, std::uint64_t sim_seeds);

// Runs the checks in a fixed order until one finds something: `sim_seeds` seeds of the simulated
// cluster, the schedules of known bugs, and then the core's other tests, the fast ones first.
// The simulation ignores violations that lack the text `violation`.
// Returns whether one found something. Call it once per process.
bool run_checks(std::uint64_t sim_seeds, std::string_view violation);

}  // namespace conclave::mutants
