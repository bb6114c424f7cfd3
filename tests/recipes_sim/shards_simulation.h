#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace conclave::sim {

struct ShardsTally {
  int gained = 0;       // shards, by members
  int handed_over = 0;  // given back because another member should have them
  int left = 0;         // members, in good order
  int sessions_lost = 0;
  int restored = 0;  // or wiped
};
struct ShardsOutcome {
  std::vector<std::string> violations;
  ShardsTally tally;
};

// A whole run: processes come, go, die, pause and lose their connections, and share shards all the
// while. No two may work on one shard at a time, and afterwards every shard must have its owner.
// At last, on a calm day, one member restarts, or dies while the store is full: the others must
// keep their shards.
ShardsOutcome run_shards_simulation(std::uint64_t seed);

}  // namespace conclave::sim
