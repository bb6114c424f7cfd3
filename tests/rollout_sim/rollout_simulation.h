#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

namespace conclave::sim {

struct RolloutOutcome {
  std::vector<std::string> violations;
  std::map<std::string, int> counts;  // of what has happened
};

// Three minutes of faults and of an operator's whims; then the fleet must get done. `calm`: there
// are neither, and the fleet must get done by itself.
RolloutOutcome run_rollout_simulation(std::uint64_t seed, bool calm = false);

}  // namespace conclave::sim
