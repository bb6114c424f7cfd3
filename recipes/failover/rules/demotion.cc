#include "conclave/failover/rules/demotion.h"

#include <ranges>

#include "conclave/failover/rules/alone.h"
#include "conclave/failover/rules/reason.h"

namespace conclave::election {

bool is_asynchronous(const Entry& entry) {
  return entry.copies < 2 && (entry.max_lag || entry.settings.is_asynchronous);
}

bool demotion_blocks_failover(const Entry& entry) {
  const bool is_fenced =
      entry.copies >= 2 && entry.notes.copies >= entry.copies && !has_unreplicated_writes(entry);
  return entry.reason == Reason::demotion_fails && !is_fenced && !is_asynchronous(entry);
}

const Entry* undemoted_leader(const History& history, const std::map<std::string, Entry>& records) {
  // A failed promotion may have been partly carried out, so its term counts too.
  for (const Term& term : std::views::reverse(history.terms)) {
    const auto record = records.find(term.candidate);
    // Replicas follow only a promoted leader, so with --copies this term acknowledged no write.
    if (!term.promoted && record != records.end() && record->second.copies >= 2) continue;
    if (term.has_ended() && history.awaits_demotion(term) && record != records.end() &&
        demotion_blocks_failover(record->second)) {
      return &record->second;
    }
    if (term.promoted) break;
  }
  return nullptr;
}

}  // namespace conclave::election
