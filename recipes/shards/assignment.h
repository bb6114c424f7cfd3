#pragma once

#include <cstddef>
#include <string>
#include <vector>

namespace conclave::shards {

// Returns each shard's intended owner as an index into `names`, or nothing if `names` is empty.
// Every member computes the same result from the same names. When a member joins or leaves, few
// shards other than its own move. No member gets more than 1.25 times an even share, rounded up.
//
// Each shard ranks the members by a hash of both (rendezvous hashing, Thaler and Ravishankar 1998),
// and goes to the first one that has room (Mirrokni, Thorup and Zadimoghaddam 2018).
std::vector<std::size_t> assign(const std::vector<std::string>& names, std::size_t shards);

}  // namespace conclave::shards
