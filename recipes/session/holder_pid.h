#pragma once

#include <atomic>

namespace conclave::session {

// If not 0, the pid that HolderInfo reports, because this process holds locks on that one's behalf.
inline std::atomic<int> holder_pid = 0;

}  // namespace conclave::session
