#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace conclave::sim {

// How often each thing has happened.
struct RunnerTally {
  int commands = 0;
  int kept = 0;  // runs that have ended without freeing their permit
  int recorded = 0;
  int reinstated = 0;
  int taken = 0;
  int refused = 0;  // asks for a permit that is pinned elsewhere
  int overdue = 0;
  int waits_for_room = 0;
  int sessions_lost = 0;
};

struct RunnerOutcome {
  std::vector<std::string> violations;
  RunnerTally tally;
};

// A whole run: machines run commands under durable permits, some of them pinned, while the store is
// away, full, wiped or restored, signals come, machines lose power, and an operator releases
// permits. Afterwards every result must be recorded, and nothing be left.
RunnerOutcome run_runner_simulation(std::uint64_t seed);

}  // namespace conclave::sim
