#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "conclave/console/reading/store_state.h"

// Which problems a silence covers. Pure.
//
// Silences change only what people and monitoring are told. Code that decides whether a host or a
// candidate may go on must read the recipes' own state, and never the findings after these rules.
namespace conclave::console {

// Whether the finding is a problem that an operator may accept, or has accepted. The cluster's own
// problems are not among them, and neither is an item that cannot be read, because that hides its
// other problems.
bool can_be_silenced(const Finding& finding);

// The sorted subjects of all problems that can be silenced. A problem without subjects has one that
// is empty.
using Problems = std::map<ProblemId, std::vector<std::string>>;
Problems problems_in(const std::vector<Finding>& findings);

// What a new silence of the finding covers. It is never empty.
summary::Extent extent_of(const Finding& finding);

// Turns a problem into a note if a silence has its item, its kind, and its origins at their levels.
void apply_silences(const Silences& silences, std::vector<Finding>& findings);

// The silences whose item has no problem of their kind that counts, each with the number of
// subjects that it covers now. `findings` have been through apply_silences().
std::map<ProblemId, std::int64_t> muting_silences(const Silences& silences,
                                                  const std::vector<Finding>& findings);

}  // namespace conclave::console
