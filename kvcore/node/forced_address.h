#pragma once

#include <string>
#include <vector>

#include "conclave/node/node.h"
#include "conclave/replica/membership/membership.h"

namespace conclave::server {

// The peer URLs that `stored` has after --force-new-cluster; see replica::takes_told_address(). Tells
// the operator of the choice. May block for as long as the name servers take.
std::vector<std::string> choose_peer_urls(const NodeOptions& options,
                                          const replica::Member& stored);

}  // namespace conclave::server
