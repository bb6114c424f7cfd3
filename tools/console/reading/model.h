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

#include "conclave/console/reading/rights.h"
#include "conclave/console/reading/state_cache.h"

namespace conclave::console {

// A point of the overview's charts.
struct Sample {
  std::int64_t time_ms = 0;
  std::int64_t revision = 0;
  std::int64_t size_bytes = 0;
  std::int64_t holders = 0;    // of locks and permits
  std::int64_t instances = 0;  // that get requests
};

// The names of all keys that the user may browse. They are read only while somebody does so.
struct KeyNames {
  std::map<std::string, std::int64_t, std::less<>> mod_revisions{};
  // The indexes of the ranges that have not been read yet. nullopt: nobody has asked for the names.
  std::optional<std::set<std::size_t>> missing_ranges{};
  std::string error{};  // why the last read has failed

  bool is_loaded() const { return missing_ranges && missing_ranges->empty(); }
};

// Everything that `conclave status` and the console's pages are made from.
struct Model {
  explicit Model(Names expected) : cache(std::move(expected)) {}

  // Why the cache may be out of date.
  const std::optional<Error>& error() const { return cache.state().error; }
  // Whether the user's rights and --prefixes leave the problem's item visible.
  bool shows_item(const ProblemId& id) const {
    return cache.keys().visibility.shows(recipe_of(id.section).prefixes_of(id.name).front());
  }

  StateCache cache;
  Rights rights{};
  bool is_loaded = false;
  // Authentication is on and the client has no user, or its password has become wrong. The cache
  // is empty then.
  bool needs_login = false;
  std::deque<Sample> samples{};  // of the last hour
  KeyNames names{};
  std::uint64_t names_generation = 0;  // rises when names have come or gone
};

}  // namespace conclave::console
