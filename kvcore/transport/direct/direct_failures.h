#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <deque>
#include <string>
#include <utility>

namespace conclave::transport {

// Decides which links should stay on gRPC because their direct connections keep failing. Some
// firewalls let an unknown protocol connect, and then drop it after a few packets.
//
// A failure counts only if the caller returns on the same gRPC connection. A restart or a partition
// ends the gRPC connection too, so it does not count. Not thread-safe.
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
