#pragma once

#include <algorithm>
#include <cstddef>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

namespace conclave {

// How many letters must be added, removed, changed, or swapped with their neighbour to turn one
// word into the other. Capital letters count as small ones.
inline std::size_t edit_distance(std::string_view a, std::string_view b) {
  // In ASCII the two cases of a letter differ in this bit.
  const auto same = [&](std::size_t i, std::size_t j) { return (a[i] | 0x20) == (b[j] | 0x20); };
  const std::size_t width = b.size() + 1;
  std::vector<std::size_t> rows(3 * width);
  const auto at = [&](std::size_t i, std::size_t j) -> std::size_t& {
    return rows[i % 3 * width + j];
  };
  for (std::size_t i = 0; i <= a.size(); ++i) {
    for (std::size_t j = 0; j <= b.size(); ++j) {
      if (i == 0 || j == 0) {
        at(i, j) = i + j;
        continue;
      }
      const std::size_t changed = at(i - 1, j - 1) + (same(i - 1, j - 1) ? 0 : 1);
      at(i, j) = std::min({at(i - 1, j) + 1, at(i, j - 1) + 1, changed});
      if (i > 1 && j > 1 && same(i - 1, j - 2) && same(i - 2, j - 1)) {
        at(i, j) = std::min(at(i, j), at(i - 2, j - 2) + 1);
      }
    }
  }
  return at(a.size(), b.size());
}

// Returns the known word that is nearest to `typed`, allowing one mistake per four letters. Ties go
// to the first. If none is near, returns the word that begins with `typed`, if there is only one.
inline std::optional<std::string_view> nearest_word(std::string_view typed,
                                                    std::span<const std::string_view> known) {
  std::optional<std::string_view> nearest;
  std::size_t least = std::max<std::size_t>(typed.size() / 4, 1) + 1;
  for (const std::string_view word : known) {
    const std::size_t mistakes = edit_distance(typed, word);
    if (mistakes >= least) continue;
    least = mistakes;
    nearest = word;
  }
  if (nearest || typed.size() < 3) return nearest;
  for (const std::string_view word : known) {
    if (!word.starts_with(typed)) continue;
    if (nearest && *nearest != word) return std::nullopt;
    nearest = word;
  }
  return nearest;
}

}  // namespace conclave
