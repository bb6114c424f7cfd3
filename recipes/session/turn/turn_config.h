#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/session/turn/turn_key.h"

namespace conclave::session {

// The most locks that one contender may take, since a transaction is limited to 128 operations.
constexpr std::size_t kNamesMax = 32;

// Keeps a lock from waiting behind an election's candidate if `read(name)` finds a key.
struct ElectionCheck {
  Get (*read)(const std::string& name);
  const char* refusal;  // follows the name in the error
};

struct TurnConfig {
  std::string name;
  TurnKind kind = TurnKind::lock;
  std::string value;
  LeaseId lease = 0;
  std::uint64_t nonce = 0;
  bool only_if_free = false;          // fail with would_block instead of waiting
  Instant deadline = Instant::max();  // when the wait times out
  bool shared = false;                // take the lock as a reader; `value` needs "mode=shared" too
  std::vector<std::string> also{};    // further locks to take together with `name`
  std::string enters_with{};          // if set, the wait fails with mismatch unless this key exists
  bool needs_new_key = false;         // do not reuse a key name from the session's earlier locks
  // If a restore of the store removes a waiter's key, a lock fails with session_lost. Set this to
  // make an election do the same.
  bool reports_restore = false;
  bool is_of_recipe = false;  // another recipe has chosen the name, so it may begin with "+"
  const ElectionCheck* election_check = nullptr;

  bool is_lock() const { return kind == TurnKind::lock; }
  std::vector<std::string> names() const {
    std::vector<std::string> all{name};
    for (const std::string& other : also) {
      if (all.size() > kNamesMax) break;
      if (std::ranges::find(all, other) == all.end()) all.push_back(other);
    }
    return all;
  }
};

}  // namespace conclave::session
