#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "conclave/console/reading/situation.h"

namespace conclave::console {

// Something that an operator should know of.
struct Finding {
  // False: a notice. Somebody has asked for it, or it does no harm yet.
  bool is_problem = true;
  Section section = Section::cluster;
  std::string name{};  // of the member, the rollout and so on; empty: the whole section
  std::string kind{};  // for programs: "overdue", "no_leader"
  std::string text{};  // for people, without the name
  std::int64_t since_ms = 0;

  friend bool operator==(const Finding&, const Finding&) = default;
};

// Problems first, then by section and name. Pure.
std::vector<Finding> findings_of(const Situation& situation);

std::int64_t overdue_holders(const SemaphoreState& semaphore);
std::int64_t overdue_holders(const RolloutState& rollout);

}  // namespace conclave::console
