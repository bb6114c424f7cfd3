#pragma once

#include <chrono>

#include "conclave/base/backoff.h"

namespace conclave::client {

// The cap for requests is higher, because each retry loads the server.
constexpr Backoff kRequestBackoff(std::chrono::milliseconds(50), std::chrono::milliseconds(1000));
// The cap for connecting is lower: attempts cost nothing while the server is down, and the client
// should reconnect soon after it is back.
constexpr Backoff kConnectBackoff(std::chrono::milliseconds(50), std::chrono::milliseconds(250));

}  // namespace conclave::client
