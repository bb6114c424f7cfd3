#pragma once

#include <chrono>

namespace conclave::semaphore {

// After an outage, the time that pinned holders get to put their permits back before others ask.
inline constexpr std::chrono::seconds kHoldersFirst{5};

}  // namespace conclave::semaphore
