#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "conclave/console/reading/store_state.h"

// The rules for which problems a silence covers. All functions are pure.
//
// Silences affect only what people and monitoring see. Code that decides whether a host or a
// candidate may proceed must read the recipes' own state, never the silenced findings.
namespace conclave::console {

// Returns true if the finding is a problem that can be or already is silenced. The cluster's own
// problems cannot be silenced. Nor can an unreadable item, as that would hide its other problems.
bool can_be_silenced(const Finding& finding);

// Maps each problem that can be silenced to its sorted subjects, or to {""} if it has none.
using Problems = std::map<ProblemId, std::vector<std::string>>;
Problems problems_in(const std::vector<Finding>& findings);

// Returns what a new silence for this finding would cover. The result is never empty.
summary::Extent extent_of(const Finding& finding);

// Downgrades a problem to a note if the silence for its item and kind covers its whole Extent.
void apply_silences(const Silences& silences, std::vector<Finding>& findings);

// Returns the silences that cover all problems of their item and kind, each with the number of
// subjects that it covers. `findings` must have been passed through apply_silences().
std::map<ProblemId, std::int64_t> muting_silences(const Silences& silences,
                                                  const std::vector<Finding>& findings);

}  // namespace conclave::console
