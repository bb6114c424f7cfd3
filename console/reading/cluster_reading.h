#pragma once

#include <stop_token>

#include "conclave/client/client.h"
#include "conclave/console/reading/store_state.h"

namespace conclave::console {

// Asks all members at once, and blocks for 2 s at most in each of three steps. If no endpoint lists
// the members, they are taken from `before`.
ClusterState read_cluster(Client& client, const ClusterState& before,
                          const std::stop_token& stop = {});

}  // namespace conclave::console
