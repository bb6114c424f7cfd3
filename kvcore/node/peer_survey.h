#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/node/node.h"
#include "conclave/replica/membership/empty_start.h"

namespace conclave::server {

// Decides whether a member with an empty data directory founds the cluster or recovers. It polls
// the other initial members until replica::decide_empty_start() has decided. While it waits, it
// answers its peers' polls on the ports in `links`, which must have no identity. It closes those
// ports before it returns.
//
// Blocks without a time limit. Fails with Errc::cancelled if NodeOptions::keeps_waiting returns
// false, and with Errc::refused if the member must not start. Passes on Links::start()'s errors.
Result<replica::EmptyStart> survey_peers(const NodeOptions& options,
                                         const transport::Options& links);

// Call this before a restored cluster first serves. Returns the peer URLs at which the old cluster
// still answers and could keep serving; see replica::outlasts_restore(). Blocks for up to 2 s.
std::vector<std::string> outlasting_peers(const replica::Membership& restored, std::uint64_t self,
                                          const tls::Files& files);

}  // namespace conclave::server
