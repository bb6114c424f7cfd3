#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <deque>
#include <string>
#include <utility>

namespace conclave::transport {

// Decides which links get no direct connection. Some firewalls let an unknown protocol open, and
// drop it after a few packets; a link would then break again and again.
//
// A caller that comes back on the same connection of gRPC has lost only its direct connection. A
// restart or a partition ends both, so it does not count. Not thread-safe.
class DirectFailures {
 public:
  using Time = std::chrono::steady_clock::time_point;

  // A link that had a direct connection has ended. `caller`: the address and port of its stream.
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
