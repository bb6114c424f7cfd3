#pragma once

#include <atomic>

namespace conclave::session {

// If this process holds on behalf of another one, HolderInfo names that process. 0: it does not.
inline std::atomic<int> holder_pid = 0;

}  // namespace conclave::session
