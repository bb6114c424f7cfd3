#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "conclave/bench/load/flood.h"

namespace conclave::bench {

// A plan whose warm-up is a tenth of `operations`, in which connections, caches and clock rates
// settle.
FloodPlan plan_of(int clients, int connections, std::int64_t operations);

// Puts of `keys` keys. Checks that the store's revision has grown by the acknowledged writes.
Result<Row> flood_of_puts(Rig& rig, const FloodPlan& plan, std::int64_t keys, std::string id,
                          std::string title);

// Reads that `source` chooses and checks.
Result<Row> flood_of_ranges(Rig& rig, const FloodPlan& plan, CallSource& source, std::string id,
                            std::string title);

// Puts of 100 clients as in W2, then ranges of 1000 as in W4, with the parameters of the workload
// that has this number. `setting` begins the titles of both rows.
Result<std::vector<Row>> floods_of_puts_and_ranges(Rig& rig, int number,
                                                   const std::string& setting);

}  // namespace conclave::bench
