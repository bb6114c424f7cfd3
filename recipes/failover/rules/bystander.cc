#include "conclave/failover/rules/bystander.h"

#include <algorithm>

#include "conclave/failover/planted_bugs.h"

namespace conclave::election {
namespace {

bool has_position(const Entry* entry) {
  return !entry->candidate.empty() && entry->settings.rank_changes;
}

bool judges_positions(const Snapshot& snapshot) {
  const Place* leader = snapshot.acting_leader();
  if (leader != nullptr && leader->entry) return has_position(&*leader->entry);
  const bool is_one_running = std::ranges::any_of(snapshot.running(), has_position);
  const Term* last = snapshot.memory.last_promoted();
  if (last == nullptr) return is_one_running;
  const auto record = snapshot.records.find(last->candidate);
  if (record == snapshot.records.end()) return is_one_running && !last->candidate.empty();
  // If all candidates with a position have stopped, the name may have been given to another
  // service. But these two settings say that the election must wait for the stopped candidates.
  const bool is_awaited = record->second.max_lag || !record->second.failsafe.address.empty();
  return has_position(&record->second) && (is_one_running || is_awaited);
}

}  // namespace

bool is_bystander(const Snapshot& snapshot, const Entry& entry) {
  if (CONCLAVE_PLANTED(bystander_leads)) return false;
  return entry.settings.has_no_service && judges_positions(snapshot);
}

}  // namespace conclave::election
