#pragma once

#include <string>
#include <vector>

#include "conclave/node/node.h"
#include "conclave/replica/membership/membership.h"

namespace conclave::server {

// Whether one of these peer URLs leads to this process. It cannot see through NAT. May block for as
// long as the name servers take.
bool leads_here(const NodeOptions& options, const std::vector<std::string>& urls);

// The peer URLs that `stored` has after --force-new-cluster; see replica::takes_told_address().
// Tells the operator of the choice. May block too.
std::vector<std::string> choose_peer_urls(const NodeOptions& options,
                                          const replica::Member& stored);

}  // namespace conclave::server
