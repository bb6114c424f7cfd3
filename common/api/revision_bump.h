#pragma once

#include <cstdint>

namespace conclave::api {

// Added to the revisions when a new cluster starts from old data. The bump exceeds a year of writes
// at 30,000 a second. Even after several thousand bumps, revisions stay exact in JSON.
inline constexpr std::int64_t kRevisionBump = 1'000'000'000'000;

}  // namespace conclave::api
