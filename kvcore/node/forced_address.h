#pragma once

#include <string>
#include <vector>

#include "conclave/node/node.h"
#include "conclave/replica/membership/membership.h"

namespace conclave::server {

// Returns true if one of these peer URLs points to this process. A URL behind NAT is not
// recognized. May block on DNS lookups.
bool leads_here(const NodeOptions& options, const std::vector<std::string>& urls);

// Returns the peer URLs that the member `stored` uses after --force-new-cluster, and logs the
// choice. replica::takes_told_address() has the rule. May block on DNS lookups.
std::vector<std::string> choose_peer_urls(const NodeOptions& options,
                                          const replica::Member& stored);

}  // namespace conclave::server
