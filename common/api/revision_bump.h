#pragma once

#include <cstdint>

namespace conclave::api {

// Added to the revisions when a new cluster starts from old data. It exceeds what a cluster makes
// in a year at 30,000 changes a second. It is small enough that revisions stay exact in JSON after
// several thousand such starts.
inline constexpr std::int64_t kRevisionBump = 1'000'000'000'000;

}  // namespace conclave::api
