#pragma once

#include <array>
#include <cstddef>
#include <string_view>

#include "conclave/console/reading/section.h"
#include "conclave/election/summary.h"
#include "conclave/lock/summary.h"
#include "conclave/once/summary.h"
#include "conclave/registry/summary.h"
#include "conclave/rollout/summary.h"
#include "conclave/semaphore/summary.h"

namespace conclave::console {

struct RecipeSection {
  Section section;
  const summary::Recipe& recipe;
};
// In the order of Section.
inline constexpr std::array kRecipes{RecipeSection{Section::locks, kLockRecipe},
                                     RecipeSection{Section::elections, kElectionRecipe},
                                     RecipeSection{Section::semaphores, kSemaphoreRecipe},
                                     RecipeSection{Section::rollouts, kRolloutRecipe},
                                     RecipeSection{Section::jobs, kJobRecipe},
                                     RecipeSection{Section::services, kServiceRecipe}};
static_assert(kRecipes.size() == kSections - 2);

// `section` must be a recipe's.
inline const summary::Recipe& recipe_of(Section section) {
  return kRecipes.at(static_cast<std::size_t>(section) - 1).recipe;
}

inline std::string_view name_of(Section section) {
  if (section == Section::cluster) return "cluster";
  return section == Section::keys ? "keys" : recipe_of(section).plural;
}

}  // namespace conclave::console
