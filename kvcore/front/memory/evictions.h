#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "conclave/front/memory/memory_budget.h"

namespace conclave::front {

// Detects a client that ties up memory by being slow. A client is slow if, at its current rate, it
// needs over ten seconds to read its pending responses and finish sending its requests.
class SlowClientDetector {
 public:
  // Call this twice a second. `moved_bytes` is the connection's total of sent and received bytes.
  void sample(const MemoryUsage& held, std::uint64_t moved_bytes);
  bool is_slow() const { return is_slow_; }

 private:
  std::uint64_t owed_bytes_ = 0;
  std::uint64_t moved_bytes_ = 0;
  int overcommitted_samples_ = 0;
  bool is_slow_ = false;
};

// Describes one connection to the two functions below.
struct ConnectionUsage {
  const MemoryUsage* held;
  bool is_slow = false;
};

// If the connections together hold more than `bytes_max`, returns the indexes of the connections to
// close. The largest are chosen first, and a slow connection's memory counts fourfold.
std::vector<std::size_t> choose_over_budget(std::span<const ConnectionUsage> usages,
                                            std::uint64_t bytes_max);

// Returns the indexes of the slow connections to close when other connections wait for memory. The
// largest are chosen first. Returns none if closing them would free too little to help.
std::vector<std::size_t> choose_slow_clients(std::span<const ConnectionUsage> usages,
                                             std::uint64_t bytes_max);

}  // namespace conclave::front
