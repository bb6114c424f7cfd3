#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "conclave/front/memory/memory_budget.h"

namespace conclave::front {

// Finds out whether a client holds memory by its slowness: at its pace, reading what waits for it
// and sending what it has announced would take over ten seconds. Pure.
class SlowClientDetector {
 public:
  // Call it twice a second. `moved_bytes`: sent and received since the connection began.
  void sample(const MemoryUsage& held, std::uint64_t moved_bytes);
  bool is_slow() const { return is_slow_; }

 private:
  std::uint64_t owed_bytes_ = 0;
  std::uint64_t moved_bytes_ = 0;
  int overcommitted_samples_ = 0;
  bool is_slow_ = false;
};

// What the choice of connections to evict needs to know about one of them.
struct ConnectionUsage {
  const MemoryUsage* held;
  bool is_slow = false;
};

// The connections to evict, by position, if together they hold more than `bytes_max`: those that
// hold most, where what a slow one holds counts fourfold.
std::vector<std::size_t> choose_over_budget(std::span<const ConnectionUsage> usages,
                                            std::uint64_t bytes_max);

// The connections to evict when others wait for memory: the slow ones that hold most of the
// requests and responses. None if that would free too little to help.
std::vector<std::size_t> choose_slow_clients(std::span<const ConnectionUsage> usages,
                                             std::uint64_t bytes_max);

}  // namespace conclave::front
