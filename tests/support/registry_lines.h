#pragma once

#include <map>
#include <set>
#include <string>

#include "conclave/registry/directory_view.h"
#include "conclave/store/types.h"

namespace conclave::sim {

// A registry as text, to compare directories' views with the store. Each decodable instance gives a
// line "service/id address status weight", with the operator's overrides applied.

// `service`: only that one; empty: all.
std::set<std::string> instance_lines(const std::map<std::string, KeyValue>& keys,
                                     const std::string& service = "");
// Leaves out the instances that the view marks as missing.
std::set<std::string> instance_lines(const DirectoryView& view);
std::string instance_line(const Instance& instance);

}  // namespace conclave::sim
