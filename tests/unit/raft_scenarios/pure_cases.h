#pragma once

#include <map>
#include <string>
#include <vector>

#include "conclave/raft/config.h"

#include "tests/unit/raft_scenarios/scenario.h"

namespace conclave::scenarios {

// Runs the commands `committed` and `vote` on a quorum.
std::vector<std::string> run_quorum_step(const Step& step);

// Runs the commands `simple`, `enter-joint` and `leave-joint` on one configuration, which is empty
// at first.
class ConfigCase {
 public:
  std::vector<std::string> run(const Step& step);

 private:
  raft::ConfigState config_;
  std::map<raft::NodeId, std::uint64_t> next_;  // the `next` index of each member, set when it is
                                                // added
  std::uint64_t steps_ = 0;
};

// Parses steps such as "v1 l2 r3 u4".
std::vector<raft::ConfigStep> parse_config_steps(const std::vector<std::string>& input);

}  // namespace conclave::scenarios
