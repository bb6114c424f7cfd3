#pragma once

#include <atomic>

namespace conclave::session {

// If not 0, HolderInfo reports this pid, because this process holds locks for that other process.
inline std::atomic<int> holder_pid = 0;

}  // namespace conclave::session
