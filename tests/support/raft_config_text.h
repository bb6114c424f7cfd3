#pragma once

#include <set>
#include <string>

#include "conclave/raft/config.h"
#include "conclave/raft/types.h"

namespace conclave::raft {

inline std::string nodes_text(const std::set<NodeId>& nodes) {
  std::string out = "(";
  for (const NodeId node : nodes) {
    if (out.size() > 1) out += ' ';
    out += std::to_string(node);
  }
  return out + ')';
}

// "voters=(1 2 3)&&(1) learners=(4) autoleave", as the scenarios spell it.
inline std::string describe(const ConfigState& config) {
  std::string out = "voters=" + nodes_text(config.voters);
  if (config.joint()) out += "&&" + nodes_text(config.voters_outgoing);
  if (!config.learners.empty()) out += " learners=" + nodes_text(config.learners);
  if (!config.learners_next.empty()) out += " learners_next=" + nodes_text(config.learners_next);
  if (config.auto_leave) out += " autoleave";
  return out;
}

}  // namespace conclave::raft
