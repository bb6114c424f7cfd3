#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/rollout/plan.h"

namespace conclave::rollout {

// How a plan's list of hosts is stored. Pure.
//
// A hash of the id spreads the hosts over a fixed number of keys. So one transaction can replace
// the whole list together with the plan, and a host reads only the part that may have its own id. A
// part has the line "ID<tab>ZONE" for each of its hosts.

// The key of the part that has `id`, if it is listed. `prefix` is Keys::list.
std::string list_part_of(const std::string& prefix, std::string_view id);
// The keys and values of all parts, also of the empty ones. There are none without hosts.
std::map<std::string, std::string> list_parts(const std::string& prefix,
                                              const std::vector<RolloutPlan::Host>& hosts);

// `parts` are the values of some parts, one after the other.
//
// The zone of a host, which may be empty; nullopt: the host is not listed.
std::optional<std::string> listed_zone(std::string_view parts, std::string_view id);
// Sorted by id.
std::vector<RolloutPlan::Host> listed_hosts(std::string_view parts);

}  // namespace conclave::rollout
