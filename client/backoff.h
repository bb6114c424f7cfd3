#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "conclave/base/clock.h"
#include "conclave/base/random.h"

namespace conclave::client {

// Exponential backoff: 50 ms, doubled up to `longest`. Half of each delay is random jitter, so that
// clients do not all retry at the same moment when a server comes back.
class Backoff {
 public:
  // The cap for requests is higher, because each retry loads the server.
  static constexpr Duration kLongest = std::chrono::milliseconds(1000);
  // The cap for connecting is lower: attempts cost nothing while the server is down, and the client
  // should reconnect soon after it is back.
  static constexpr Duration kLongestToConnect = std::chrono::milliseconds(250);

  explicit Backoff(Duration longest = kLongest) : longest_(longest) {}

  Duration next(Random& random) {
    const auto half = static_cast<std::uint64_t>(pause_.count() / 2);
    pause_ = std::min(longest_, pause_ * 2);
    return Duration(static_cast<Duration::rep>(half + random.below(half + 1)));
  }
  void reset() { pause_ = kFirst; }

 private:
  static constexpr Duration kFirst = std::chrono::milliseconds(50);

  Duration longest_;
  Duration pause_ = kFirst;
};

}  // namespace conclave::client
