#pragma once

#include <cstdint>

#include "tests/sim/recipes/simulation.h"

namespace conclave::sim {

enum class RolloutDay : std::uint8_t {
  faults,    // three minutes of faults and of an operator's whims; then the fleet must get done
  calm,      // there are neither, and the fleet must get done by itself
  restores,  // the only faults: hosts at work must have their permits back before waiters go in
  // The faults, but no restores, while a standing plan also reboots the same hosts. In the end that
  // plan must have left no host drained.
  two_plans,
  // A bad version fails on some hosts, beside that standing plan and power cuts. Then a good one
  // starts with a canary and no instance to spare. No operator does anything else.
  bad_version,
  // No faults, but some instances fail until their hosts are upgraded, and three hosts have an
  // election. Some hosts follow the rules of release 0.11, and one may ask only after all others.
  frail,
};

SimReport run_rollout_simulation(std::uint64_t seed, RolloutDay day);

}  // namespace conclave::sim
