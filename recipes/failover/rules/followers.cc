#include "conclave/failover/rules/followers.h"

#include <algorithm>
#include <cstdint>

#include "conclave/failover/rules/eligibility.h"

namespace conclave::election {

std::string why_writes_would_wait(const Snapshot& snapshot, const Entry& leader,
                                  const std::string& successor) {
  const std::string words = "could not follow " + successor + ";";
  // Do not count a leader whose host a rollout is about to take out of service.
  std::int64_t copies = leader.is_drained ? 0 : 1;
  std::string refusal;
  for (const Entry* entry : snapshot.running()) {
    if (entry->candidate == leader.candidate || is_bystander(snapshot, *entry)) continue;
    const auto warning = std::ranges::find_if(
        entry->notes.warnings, [&](const std::string& text) { return text.starts_with(words); });
    if (warning != entry->notes.warnings.end()) {
      refusal = std::string(kFewFollowersRefusal) + entry->process.label + " " + *warning;
    } else if (entry->reason != Reason::unhealthy && !entry->follow_fails()) {
      ++copies;
    }
  }
  return copies < std::max(leader.copies, leader.notes.copies) ? refusal : std::string();
}

}  // namespace conclave::election
