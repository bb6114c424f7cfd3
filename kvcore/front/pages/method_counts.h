#pragma once

#include <array>
#include <cstdint>

#include "conclave/base/metrics.h"

namespace conclave::front {

// Counts the calls of one gRPC method.
struct MethodCounts {
  std::uint64_t started = 0;
  std::uint64_t received = 0;  // messages from clients
  std::uint64_t sent = 0;
  std::array<std::uint64_t, 17> handled{};  // by status code
  std::uint64_t received_bytes = 0;         // of the messages, without their frames
  std::uint64_t sent_bytes = 0;
  DurationHistogram handling{DurationHistogram::UsualBounds()};  // if CallLimits::times_calls
};

}  // namespace conclave::front
