#pragma once

#include <cstdint>

namespace conclave::api {

// Added to the revisions when a cluster begins anew with old data. It is more than a cluster makes
// in a year at 30,000 changes a second, and small enough that revisions stay exact in JSON after
// some thousand such starts.
inline constexpr std::int64_t kRevisionBump = 1'000'000'000'000;

}  // namespace conclave::api
