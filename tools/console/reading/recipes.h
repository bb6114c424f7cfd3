#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "conclave/base/check.h"
#include "conclave/failover/summary.h"
#include "conclave/lock/summary.h"
#include "conclave/once/summary.h"
#include "conclave/registry/summary.h"
#include "conclave/rollout/summary.h"
#include "conclave/semaphore/summary.h"
#include "conclave/tasks/summary.h"

namespace conclave::console {

// The sections of `conclave status` and the console. All except `cluster` and `keys` are recipes.
// To add a recipe to `status`, the console's overview and metrics, and shell completion, add an
// enumerator here and a row to kRecipes.
enum class Section : std::uint8_t {
  cluster,
  locks,
  elections,
  semaphores,
  rollouts,
  jobs,
  queues,
  services,
  keys
};
inline constexpr std::size_t kSections = static_cast<std::size_t>(Section::keys) + 1;

struct RecipeSection {
  Section section;
  const summary::Recipe& recipe;
};
// The rows must be in the order of Section.
inline constexpr std::array kRecipes{RecipeSection{Section::locks, kLockRecipe},
                                     RecipeSection{Section::elections, kElectionRecipe},
                                     RecipeSection{Section::semaphores, kSemaphoreRecipe},
                                     RecipeSection{Section::rollouts, kRolloutRecipe},
                                     RecipeSection{Section::jobs, kJobRecipe},
                                     RecipeSection{Section::queues, kTaskQueueRecipe},
                                     RecipeSection{Section::services, kServiceRecipe}};
static_assert(kRecipes.size() == kSections - 2);

// `section` must not be `cluster` or `keys`, because these two sections have no recipe.
inline const summary::Recipe& recipe_of(Section section) {
  return kRecipes.at(static_cast<std::size_t>(section) - 1).recipe;
}

inline Section section_of(const summary::Recipe& recipe) {
  const auto is_it = [&recipe](const RecipeSection& row) { return &row.recipe == &recipe; };
  const auto row = std::ranges::find_if(kRecipes, is_it);
  CONCLAVE_CHECK(row != kRecipes.end(), recipe.plural);
  return row->section;
}

inline std::string_view name_of(Section section) {
  if (section == Section::cluster) return "cluster";
  return section == Section::keys ? "keys" : recipe_of(section).plural;
}

}  // namespace conclave::console
