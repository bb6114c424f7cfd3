#pragma once

#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <initializer_list>
#include <string>
#include <string_view>

#include <gtest/gtest.h>

#include "conclave/base/random.h"

namespace conclave::properties {

using Pieces = std::initializer_list<std::string_view>;

// Makes the inputs of one round.
class Generator {
 public:
  explicit Generator(std::uint64_t seed) : random_(seed) {}

  std::size_t below(std::size_t bound) { return random_.below(bound); }
  bool coin() { return random_.chance(1, 2); }
  std::string one_of(Pieces pieces) { return std::string(pieces.begin()[below(pieces.size())]); }

  // Up to `most` of the pieces, in any order.
  std::string text_of(Pieces pieces, std::size_t most) {
    std::string text;
    for (std::size_t left = below(most + 1); left > 0; --left) text += one_of(pieces);
    return text;
  }

  std::string bytes(std::size_t most) {
    std::string text(below(most + 1), '\0');
    for (char& byte : text) byte = static_cast<char>(below(256));
    return text;
  }

  // The text after a few edits, which may insert `pieces`.
  std::string damaged(std::string text, Pieces pieces) {
    for (std::size_t left = 1 + below(4); left > 0; --left) {
      const std::size_t at = below(text.size() + 1);
      const std::size_t removed = below(4);
      const std::size_t kind = below(4);
      const std::string repeated = text.substr(below(text.size() + 1), 20);
      text.replace(at, removed, kind == 0 ? bytes(2) : kind == 1 ? repeated : text_of(pieces, 2));
    }
    return text;
  }

 private:
  Random random_;
};

// Runs `round` for 2,000 seeds, until one fails. In the environment, CONCLAVE_SEEDS=n gives n
// seeds, and CONCLAVE_SEED=n gives only that seed.
template <class Round>
void for_each_seed(const Round& round) {
  const char* const one = std::getenv("CONCLAVE_SEED");    // NOLINT(concurrency-mt-unsafe)
  const char* const many = std::getenv("CONCLAVE_SEEDS");  // NOLINT(concurrency-mt-unsafe)
  const std::uint64_t first = one != nullptr ? std::stoull(one) : 1;
  const std::uint64_t count = one != nullptr ? 1 : many != nullptr ? std::stoull(many) : 2000;
  for (std::uint64_t seed = first; seed < first + count; ++seed) {
    Generator generator(seed);
    round(generator);
    ASSERT_FALSE(testing::Test::HasFailure()) << "CONCLAVE_SEED=" << seed;
  }
}

}  // namespace conclave::properties
