#pragma once

#include <vector>

#include "conclave/console/reading/model.h"
#include "conclave/rollout/location/known_hosts.h"

namespace conclave::console {

// Returns the hosts of the members and of all cached keys. Each record has its state and version.
std::vector<KnownHost> hosts_of(const Model& model);
// Returns the problems of each host, in the order of `hosts`. They point into `model`.
std::vector<std::vector<const Finding*>> problems_of(const Model& model,
                                                     const std::vector<KnownHost>& hosts);

}  // namespace conclave::console
