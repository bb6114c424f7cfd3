#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/store/types.h"

namespace conclave::session {

// How many names one contender may take. Stores allow 128 operations in a transaction.
constexpr std::size_t kMostNames = 32;

struct TurnConfig {
  std::string name;
  std::string kind;   // "lock", "elect"
  std::string value;  // of the key
  LeaseId lease = 0;
  std::uint64_t nonce = 0;
  // Take the turn only if nobody holds or waits; else end with would_block.
  bool only_if_free = false;
  Instant deadline = Instant::max();  // of the wait
  bool shared = false;                // a reader; `value` has to say so (turn_key.h)
  std::vector<std::string> also{};    // further names, to be held together with `name`
  std::string enters_with{};          // if set: ends with mismatch unless this key exists

  bool has_fast_path = false;  // see TurnMachine; make_turn() sets it for locks
  bool needs_new_key = false;  // one that no earlier contender has had

  // `name` and `also`, each once.
  std::vector<std::string> names() const;
};

inline std::vector<std::string> TurnConfig::names() const {
  std::vector<std::string> all{name};
  for (const std::string& other : also) {
    // One too many is enough to be refused.
    if (all.size() > kMostNames) break;
    if (std::ranges::find(all, other) == all.end()) all.push_back(other);
  }
  return all;
}

}  // namespace conclave::session
