#include "conclave/front/memory/evictions.h"

#include <algorithm>
#include <functional>
#include <utility>

namespace conclave::front {
namespace {

constexpr int kSamplesMax = 20;

struct Candidate {
  std::uint64_t rank;
  std::uint64_t bytes;
  std::size_t position;
};

// Adds the highest ranks to `chosen` until the others hold no more than `bytes_left`, but only if
// all hold more than `bytes_max`.
void choose_largest(std::vector<Candidate> candidates, std::uint64_t bytes_max,
                    std::uint64_t bytes_left, std::vector<std::size_t>& chosen) {
  std::uint64_t bytes = 0;
  for (const Candidate& candidate : candidates) bytes += candidate.bytes;
  if (bytes <= bytes_max) return;
  std::ranges::stable_sort(candidates, std::greater<>(), &Candidate::rank);
  for (const Candidate& candidate : candidates) {
    if (bytes <= bytes_left) return;
    chosen.push_back(candidate.position);
    bytes -= candidate.bytes;
  }
}

}  // namespace

void Pace::look(const Tally& held, std::uint64_t moved_bytes) {
  const std::uint64_t owed = held.of(Use::arriving) + held.of(Use::unsent);
  const std::uint64_t moved = moved_bytes - std::exchange(moved_bytes_, moved_bytes);
  const std::uint64_t owed_all_along = std::min(owed, std::exchange(owed_bytes_, owed));
  // A client could read other responses quickly, and leave the one that overdraws the account.
  const bool owes_overdraft = held.overdrawn() > held.of(Use::response);
  overdrawn_looks_ = owes_overdraft ? overdrawn_looks_ + 1 : 0;
  is_slow_ = moved * kSamplesMax < owed_all_along || overdrawn_looks_ > kSamplesMax;
}

std::vector<std::size_t> beyond_the_account(std::span<const Holder> holders,
                                            std::uint64_t bytes_max) {
  std::vector<Candidate> candidates;
  candidates.reserve(holders.size());
  for (std::size_t i = 0; i < holders.size(); ++i) {
    const std::uint64_t bytes = holders[i].held->counted();
    candidates.push_back({holders[i].is_slow ? 4 * bytes : bytes, bytes, i});
  }
  std::vector<std::size_t> chosen;
  choose_largest(std::move(candidates), bytes_max, bytes_max - bytes_max / 16, chosen);
  return chosen;
}

std::vector<std::size_t> in_the_way(std::span<const Holder> holders, std::uint64_t bytes_max) {
  std::vector<std::size_t> chosen;
  std::vector<Candidate> candidates;
  for (std::size_t i = 0; i < holders.size(); ++i) {
    if (!holders[i].is_slow) continue;
    const Tally& held = *holders[i].held;
    const std::uint64_t bytes = held.input() + held.output();
    if (held.overdrawn() > 0) {
      chosen.push_back(i);
    } else {
      candidates.push_back({bytes, bytes, i});
    }
  }
  choose_largest(std::move(candidates), bytes_max / 16, bytes_max / 32, chosen);
  return chosen;
}

}  // namespace conclave::front
