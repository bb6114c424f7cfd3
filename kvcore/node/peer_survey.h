#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/node/node.h"
#include "conclave/replica/membership/empty_start.h"

namespace conclave::server {

// For a member with an empty data directory: asks the other members of the initial cluster until
// replica::decide_empty_start() says to found or to recover. While it has to wait, it answers the
// same question of its peers on the ports of `links`, which must have no identity. It closes
// these ports again before it returns.
//
// Blocks without a limit. Errors: Errc::cancelled (see NodeOptions::keeps_waiting); Errc::refused,
// with the reason; those of transport::Links::start().
Result<replica::EmptyStart> survey_peers(const NodeOptions& options,
                                         const transport::Options& links);

// For a restored cluster that has not served yet: the peer URLs of its other members at which a
// former cluster answers that replica::outlasts_restore(). Blocks for up to two seconds.
std::vector<std::string> outlasting_peers(const replica::Membership& restored, std::uint64_t self,
                                          const tls::Files& files);

}  // namespace conclave::server
