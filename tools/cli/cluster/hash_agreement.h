#pragma once

#include <optional>
#include <vector>

#include "conclave/base/error.h"
#include "conclave/cli/format/cluster_text.h"

namespace conclave::cli {

// Compares the hashes that several members have computed for the same revision. Returns nullopt if
// all have the same data. Errors: corrupt: the data differ; refused: the hashes cannot be compared,
// because the members have compacted to different revisions or are of different clusters.
std::optional<Error> disagreement(const std::vector<EndpointHash>& all);

}  // namespace conclave::cli
