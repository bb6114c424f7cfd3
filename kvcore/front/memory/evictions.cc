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

// If the candidates together hold more than `bytes_max`, adds them to `chosen`, highest rank first,
// until the rest hold at most `bytes_left`.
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

void SlowClientDetector::sample(const MemoryUsage& held, std::uint64_t moved_bytes) {
  const std::uint64_t owed = held.of(MemoryKind::arriving) + held.of(MemoryKind::unsent);
  const std::uint64_t moved = moved_bytes - std::exchange(moved_bytes_, moved_bytes);
  const std::uint64_t owed_all_along = std::min(owed, std::exchange(owed_bytes_, owed));
  // A client may read its other responses quickly, yet never read the overcommitting response.
  const bool owes_overcommit = held.overcommitted() > held.of(MemoryKind::response);
  overcommitted_samples_ = owes_overcommit ? overcommitted_samples_ + 1 : 0;
  is_slow_ = moved * kSamplesMax < owed_all_along || overcommitted_samples_ > kSamplesMax;
}

std::vector<std::size_t> choose_over_budget(std::span<const ConnectionUsage> usages,
                                            std::uint64_t bytes_max) {
  std::vector<Candidate> candidates;
  candidates.reserve(usages.size());
  for (std::size_t i = 0; i < usages.size(); ++i) {
    const std::uint64_t bytes = usages[i].held->counted();
    candidates.push_back({usages[i].is_slow ? 4 * bytes : bytes, bytes, i});
  }
  std::vector<std::size_t> chosen;
  choose_largest(std::move(candidates), bytes_max, bytes_max - bytes_max / 16, chosen);
  return chosen;
}

std::vector<std::size_t> choose_slow_clients(std::span<const ConnectionUsage> usages,
                                             std::uint64_t bytes_max) {
  std::vector<std::size_t> chosen;
  std::vector<Candidate> candidates;
  for (std::size_t i = 0; i < usages.size(); ++i) {
    if (!usages[i].is_slow) continue;
    const MemoryUsage& held = *usages[i].held;
    const std::uint64_t bytes = held.input() + held.output();
    if (held.overcommitted() > 0) {
      chosen.push_back(i);
    } else {
      candidates.push_back({bytes, bytes, i});
    }
  }
  choose_largest(std::move(candidates), bytes_max / 16, bytes_max / 32, chosen);
  return chosen;
}

}  // namespace conclave::front
