#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "conclave/console/reading/permissions.h"
#include "conclave/console/reading/state_cache.h"

namespace conclave::console {

struct Sample {
  std::int64_t time_ms = 0;
  std::int64_t revision = 0;
  std::int64_t size_bytes = 0;
  std::int64_t holders = 0;    // the number of held locks and permits
  std::int64_t instances = 0;  // the number of instances that get requests
};

// The names of all keys that the user may browse. They are loaded only while someone is browsing.
struct KeyNames {
  std::map<std::string, std::int64_t, std::less<>> mod_revisions{};
  // The indexes of the key ranges that have yet to be loaded. It is nullopt if nobody is browsing.
  std::optional<std::set<std::size_t>> missing_ranges{};
  std::string error{};  // the error of the last read, or empty

  bool is_loaded() const { return missing_ranges && missing_ranges->empty(); }
};

// All the data that `conclave status` and the console's pages display.
struct Model {
  explicit Model(Names expected) : cache(std::move(expected)) {}

  const std::optional<Error>& error() const { return cache.state().error; }
  // Returns true if the user's permissions and --prefixes allow showing this problem's item.
  bool shows_item(const ProblemId& id) const {
    return cache.keys().visibility.shows(recipe_of(id.section).prefixes_of(id.name).front());
  }

  StateCache cache;
  Permissions permissions{};
  bool is_loaded = false;
  // True if authentication is on and the client has no user, or its password is no longer valid.
  // The cache is then empty.
  bool needs_login = false;
  std::deque<Sample> samples{};  // the store's statistics over the last hour
  KeyNames names{};
  std::uint64_t names_generation = 0;  // a counter that grows when `names` gains or loses a key
};

}  // namespace conclave::console
