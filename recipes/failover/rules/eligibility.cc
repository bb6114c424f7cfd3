#include "conclave/failover/rules/eligibility.h"

#include <algorithm>

#include "conclave/session/turn/turn_key.h"

namespace conclave::election {
namespace {

bool has_position(const Entry* entry) {
  return !entry->candidate.empty() && entry->settings.rank_changes;
}

bool judges_positions(const Snapshot& snapshot) {
  const Place* leader = snapshot.acting_leader();
  if (leader != nullptr && leader->entry) return has_position(&*leader->entry);
  const bool is_one_running = std::ranges::any_of(snapshot.running(), has_position);
  const Term* last = snapshot.history.last_promoted();
  if (last == nullptr) return is_one_running;
  const auto record = snapshot.records.find(last->candidate);
  if (record == snapshot.records.end()) return is_one_running && !last->candidate.empty();
  // If all candidates with a position have stopped, the election's name may be in use for another
  // service. But --max-lag and --failsafe mean that we must wait for the stopped candidates.
  const bool is_awaited = record->second.max_lag || !record->second.failsafe.address.empty();
  return has_position(&record->second) && (is_one_running || is_awaited);
}

}  // namespace

Reason bar_to_leading(const Snapshot& snapshot, const Entry& entry) {
  if (is_bystander(snapshot, entry)) return Reason::no_service;
  return entry.settings.never_leads ? Reason::never_leads : Reason::none;
}

bool can_lead(const Snapshot& snapshot, const Entry& entry, When when) {
  if (bar_to_leading(snapshot, entry) != Reason::none) return false;
  if (entry.reason == Reason::none) return true;
  if (entry.waits_for_better()) return when >= When::soon;
  if (entry.is_held_by_max_lag()) return when >= When::if_forced;
  if (entry.reason == Reason::paused) return when >= When::after_pause;
  return when == When::ever;
}

bool may_enter(const Snapshot& snapshot, std::string_view entry_key) {
  const auto found = std::ranges::find(snapshot.ineligible, entry_key, &Entry::key);
  return found != snapshot.ineligible.end() && can_lead(snapshot, *found, When::if_forced);
}

bool is_bystander(const Snapshot& snapshot, const Entry& entry) {
  return entry.settings.has_no_service && judges_positions(snapshot);
}

// The locks of etcdctl and of etcd's Go client have no value.
bool is_lock_key(std::string_view key, std::string_view value) {
  const auto kind = session::kind_of_key(key.substr(0, key.rfind('/') + 1), key);
  return kind ? *kind == session::TurnKind::lock : value.empty();
}

std::vector<std::string> possible_leaders(const Snapshot& snapshot, std::string_view own_value) {
  std::vector<std::string> values;
  for (const Entry* entry : snapshot.running()) {
    if (entry->process.label != own_value && can_lead(snapshot, *entry, When::after_pause) &&
        !entry->follow_runs()) {
      values.push_back(entry->process.label);
    }
  }
  std::ranges::sort(values);
  return values;
}

}  // namespace conclave::election
