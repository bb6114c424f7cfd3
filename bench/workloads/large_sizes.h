#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "conclave/bench/workload.h"

namespace conclave::bench {

// The rows of W30: recipes and bridges at ten times their usual size.

// For `permits`: the processes queue for a lock, as those of an election do, too.
inline constexpr std::int64_t kLockInstead = 0;
Result<Row> hand_over(Rig& rig, std::string id, std::int64_t permits, std::int64_t waiters,
                      std::int64_t handovers);

// Runs the command that lies beside this program.
Result<std::vector<Row>> bridges_of_a_large_registry(Rig& rig);

}  // namespace conclave::bench
