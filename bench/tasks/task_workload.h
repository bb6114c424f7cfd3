#pragma once

#include <vector>

#include "conclave/bench/workload.h"

namespace conclave::bench {

inline constexpr char kTimesRiver[] = "times River";
inline constexpr char kShareOfPlainRate[] = "share of the plain rate";
// The tasks that the slowest producer has added, divided by the mean of all producers.
inline constexpr char kSlowestShare[] = "share of the slowest";
// These compare a large backlog with a small one, or many idle workers with few.
inline constexpr char kMemoryGrowth[] = "growth of memory";
inline constexpr char kTrafficGrowth[] = "growth of traffic";

// W36: the task queue through the library, beside etcd's own queue, Curator's and River.
Result<std::vector<Row>> run_tasks(Rig& rig);

}  // namespace conclave::bench
