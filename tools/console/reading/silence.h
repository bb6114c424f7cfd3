#pragma once

#include <compare>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/console/reading/recipes.h"
#include "conclave/store/types.h"

// A silence, and how it is stored; tools/console/KEYS.md describes that. All functions are pure.
namespace conclave::console {

// Names the problems of one kind that one item has.
struct ProblemId {
  Section section = Section::cluster;
  std::string name{};
  std::string kind{};

  // As `conclave silence` takes them: {"semaphore", "backups", "frozen"}.
  std::vector<std::string> words() const;
  std::string key() const;
  static std::optional<ProblemId> of_key(std::string_view key);

  friend auto operator<=>(const ProblemId&, const ProblemId&) = default;
};

// A recipe's section, from "semaphore" or "semaphores".
std::optional<Section> section_named(std::string_view word);

struct Silence {
  std::string author{};
  std::string reason{};
  std::vector<std::string> subjects{};  // sorted; see summary::Finding::subjects
  std::int64_t until_ms = 0;            // by the author's clock
  summary::Extent extent{};             // empty: release 0.9 has stored the silence
  std::int64_t revision = 0;            // at which it was stored

  std::string encode() const;
  // nullopt: the value has another form, or the key has no lease and would never expire.
  static std::optional<Silence> decode(const KeyValue& kv);
};

using Silences = std::map<ProblemId, Silence>;

}  // namespace conclave::console
