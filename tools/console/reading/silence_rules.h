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

// Returns true if the finding is a problem that can be or already is silenced. Cluster problems
// cannot be silenced. Neither can an unreadable item, whose other problems would be hidden.
bool can_be_silenced(const Finding& finding);

// Maps each problem that can be silenced to the sorted names of what it affects, or else to {""}.
using Problems = std::map<ProblemId, std::vector<std::string>>;
Problems problems_in(const std::vector<Finding>& findings);

// Returns the origins and severity levels that a new silence of `finding` would cover (never none).
summary::Extent extent_of(const Finding& finding);

// Turns each silenced problem into a note, unless it has spread or worsened since it was silenced.
void apply_silences(const Silences& silences, std::vector<Finding>& findings);

// Maps each silence to the number of subjects, such as hosts, that it mutes. A silence is left out
// if its problem is still reported. Pass `findings` through apply_silences() first.
std::map<ProblemId, std::int64_t> muting_silences(const Silences& silences,
                                                  const std::vector<Finding>& findings);

}  // namespace conclave::console
