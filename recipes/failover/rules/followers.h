#pragma once

#include <string>
#include <string_view>

#include "conclave/failover/stored/entries.h"

namespace conclave::election {

// The first words of the Signal::refusal that why_writes_would_wait() returns.
inline constexpr std::string_view kFewFollowersRefusal = "the successor's writes would wait: ";

// Returns a reason to refuse the hand-over if too few replicas could acknowledge the writes of
// `successor`, because some warn that they "could not follow" it. Otherwise returns "". The
// leader's own warning is ignored, because its before-hand-over hook tests the connection again.
std::string why_writes_would_wait(const Snapshot& snapshot, const Entry& leader,
                                  const std::string& successor);

}  // namespace conclave::election
