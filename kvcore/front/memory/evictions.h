#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "conclave/front/memory/memory_account.h"

namespace conclave::front {

// Finds out whether a client holds memory by its slowness: at its pace, reading what waits for it
// and sending what it has announced would take over ten seconds. Pure.
class Pace {
 public:
  // Call it twice a second. `moved_bytes`: sent and received since the connection began.
  void look(const Tally& held, std::uint64_t moved_bytes);
  bool is_slow() const { return is_slow_; }

 private:
  std::uint64_t owed_bytes_ = 0;
  std::uint64_t moved_bytes_ = 0;
  int overdrawn_looks_ = 0;
  bool is_slow_ = false;
};

// A connection, as the choice of those to end sees it.
struct Holder {
  const Tally* held;
  bool is_slow = false;
};

// The connections to end, by position, if together they hold more than `bytes_max`: those that hold
// most, where what a slow one holds counts fourfold.
std::vector<std::size_t> beyond_the_account(std::span<const Holder> holders,
                                            std::uint64_t bytes_max);

// The connections to end when others wait for memory: the slow ones that hold most of the requests
// and responses. None if that would free too little to help.
std::vector<std::size_t> in_the_way(std::span<const Holder> holders, std::uint64_t bytes_max);

}  // namespace conclave::front
