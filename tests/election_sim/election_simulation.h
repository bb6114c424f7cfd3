#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

namespace conclave::sim {

struct ElectionOutcome {
  std::vector<std::string> violations;
  std::map<std::string, int> tally;
};

struct ElectionRun {
  bool traces = false;       // prints each change of the store
  bool settles = true;       // otherwise it ends with the faults
  bool checks_ranks = true;  // that the best candidate takes the turn
};

// A whole run: candidates, operators and foreign contenders under faults, and then a time without
// any, in which the election must settle.
ElectionOutcome run_election_simulation(std::uint64_t seed, ElectionRun how);

}  // namespace conclave::sim
