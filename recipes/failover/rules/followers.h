#pragma once

#include <string>
#include <string_view>

#include "conclave/failover/stored/entries.h"

namespace conclave::election {

// The first words of the Signal::refusal that why_writes_would_wait() returns.
inline constexpr std::string_view kFewFollowersRefusal = "the successor's writes would wait: ";

// Returns a refusal if replicas warn that they "could not follow" `successor`, and the rest are too
// few to acknowledge its writes. Otherwise the result is empty. The leader's own warning does not
// count, because its before-hand-over hook makes a fresh test.
std::string why_writes_would_wait(const Snapshot& snapshot, const Entry& leader,
                                  const std::string& successor);

}  // namespace conclave::election
