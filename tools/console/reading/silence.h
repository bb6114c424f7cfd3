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

// Silences and their encoding, which tools/console/KEYS.md describes. All functions are pure.
namespace conclave::console {

// Identifies a problem by its item and its kind, such as the semaphore "backups" and "frozen".
struct ProblemId {
  Section section = Section::cluster;
  std::string name{};
  std::string kind{};

  // Returns the id as arguments for `conclave silence`, such as {"semaphore", "backups", "frozen"}.
  std::vector<std::string> words() const;
  std::string key() const;
  static std::optional<ProblemId> of_key(std::string_view key);

  friend auto operator<=>(const ProblemId&, const ProblemId&) = default;
};

// Returns the section for a recipe's singular or plural name, such as "semaphore" or "semaphores".
std::optional<Section> section_named(std::string_view word);

struct Silence {
  std::string author{};
  std::string reason{};
  std::vector<std::string> subjects{};  // the sorted names of the affected things, such as hosts
  std::int64_t until_ms = 0;            // when the silence expires, by the author's clock
  // Maps each silenced origin of the problem, such as a host, to the highest severity that is
  // silenced. The map is empty if release 0.9 wrote the silence.
  summary::Extent extent{};
  std::int64_t revision = 0;

  std::string encode() const;
  // Returns nullopt if the value is malformed, or if the key has no lease and so never expires.
  static std::optional<Silence> decode(const KeyValue& kv);
};

using Silences = std::map<ProblemId, Silence>;

}  // namespace conclave::console
