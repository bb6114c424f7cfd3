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

// A whole run: candidates, operators and foreign contenders under faults, and then a time without
// any, in which the election must settle. `trace`: prints each change of the store.
ElectionOutcome run_election_simulation(std::uint64_t seed, bool trace = false);

}  // namespace conclave::sim
