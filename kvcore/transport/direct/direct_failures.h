#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <deque>
#include <string>
#include <utility>

namespace conclave::transport {

// Counts each peer's failed direct (non-gRPC) connections, so that a peer with frequent failures
// stays on gRPC. Some firewalls let an unknown protocol connect, and drop it after a few packets.
//
// Failures are counted per gRPC connection. A restart or a partition also ends the gRPC connection,
// so the count then starts again at zero. Not thread-safe.
class DirectFailures {
 public:
  using Time = std::chrono::steady_clock::time_point;

  // Records that a link with a direct connection ended. `caller` is the gRPC peer's IP and port.
  void add(std::string caller, Time now) {
    if (ends_.size() == kRememberedMax) ends_.pop_front();
    ends_.push_back({std::move(caller), now});
  }

  bool are_frequent(const std::string& caller, Time now) const {
    const auto counts = [&](const End& end) {
      return end.caller == caller && now - end.at < kPeriod;
    };
    return std::ranges::count_if(ends_, counts) >= kFrequent;
  }

 private:
  static constexpr int kFrequent = 2;
  static constexpr std::chrono::minutes kPeriod{10};
  static constexpr std::size_t kRememberedMax = 256;

  struct End {
    std::string caller;
    Time at;
  };
  std::deque<End> ends_;
};

}  // namespace conclave::transport
