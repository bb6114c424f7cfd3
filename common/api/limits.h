#pragma once

#include <cstdint>

namespace conclave::api {

// The server accepts messages that are this much longer than the largest request, as etcd does; a
// longer one is refused unread. Watch responses are split at the same size, because some clients
// accept only messages that they could send themselves.
inline constexpr std::uint64_t kWireOverheadBytes = 512 * 1024;

}  // namespace conclave::api
