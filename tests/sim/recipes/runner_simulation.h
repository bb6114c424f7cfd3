#pragma once

#include <cstdint>

#include "tests/sim/recipes/simulation.h"

namespace conclave::sim {

// A whole run: machines run commands under durable permits, some of them pinned, while the store is
// away, full, wiped or restored, signals come, machines lose power, and an operator releases
// permits. Afterwards every result must be recorded, and nothing be left.
SimReport run_runner_simulation(std::uint64_t seed);

}  // namespace conclave::sim
