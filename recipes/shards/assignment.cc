#include "conclave/shards/assignment.h"

#include <algorithm>
#include <cstdint>
#include <string_view>

#include "conclave/base/digest.h"

namespace conclave::shards {
namespace {

// Do not change these two: members that run different versions must compute the same ranks.
std::uint64_t hash_of(std::string_view name) {
  return fnv1a(name);
}

std::uint64_t rank_of(std::uint64_t hash, std::uint64_t shard) {
  return mix_bits(hash + shard * 0x9e3779b97f4a7c15);
}

// The most shards that assign() gives to one of `members`.
std::size_t shards_max(std::size_t members, std::size_t shards) {
  return (5 * shards + 4 * members - 1) / (4 * members);
}

}  // namespace

std::vector<std::size_t> assign(const std::vector<std::string>& names, std::size_t shards) {
  if (names.empty()) return {};
  const std::size_t most = shards_max(names.size(), shards);
  std::vector<std::uint64_t> hashes(names.size());
  std::ranges::transform(names, hashes.begin(), hash_of);
  std::vector<std::size_t> load(names.size());
  std::vector<std::size_t> owners;
  owners.reserve(shards);
  for (std::size_t shard = 0; shard < shards; ++shard) {
    std::size_t best = names.size();
    std::uint64_t best_rank = 0;
    for (std::size_t i = 0; i < names.size(); ++i) {
      if (load[i] >= most) continue;
      const std::uint64_t rank = rank_of(hashes[i], shard);
      if (best == names.size() || rank > best_rank) {
        best = i;
        best_rank = rank;
      }
    }
    ++load[best];
    owners.push_back(best);
  }
  return owners;
}

}  // namespace conclave::shards
