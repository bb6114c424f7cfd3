#include "conclave/failover/rules/alone.h"

#include <algorithm>
#include <ranges>
#include <vector>

#include "conclave/failover/rules/eligibility.h"
#include "conclave/failover/rules/succession.h"

namespace conclave::election {

bool commits_with_too_few(const ServiceNotes& notes, std::int64_t copies) {
  return notes.copies != 0 ? notes.copies < copies : copies != 0 && notes.is_last_resort;
}

bool has_unreplicated_writes(const Entry& entry) {
  if (entry.supports.unreplicated_writes) return entry.alone.has_unreplicated_writes;
  // Release 0.5 did not store has_unreplicated_writes, so use the hooks' last report.
  return entry.upstreams == std::vector{entry.candidate} &&
         commits_with_too_few(entry.notes, entry.copies);
}

bool is_asked_to_go_alone(const Snapshot& snapshot, const History& history) {
  const Term* asked = snapshot.alone ? history.find(term_id(snapshot.alone->key)) : nullptr;
  if (asked == nullptr) return false;
  return std::ranges::none_of(history.terms, [asked](const Term& term) {
    return &term > asked && term.promoted && term.candidate != asked->candidate;
  });
}

std::string why_not_alone(const Snapshot& snapshot) {
  const Place& leader = snapshot.queue.front();
  const std::string who = "the leader " + leader.label();
  if (!leader.entry || leader.entry->copies == 0) return who + " runs without --copies";
  if (!leader.entry->notes.can_set_copies) return who + " has no set-copies hook";
  return {};
}

std::string candidate_ignoring_copies(const Snapshot& snapshot, const Entry& leader) {
  for (const Place& place : snapshot.queue) {
    if (!place.entry) return place.label();
  }
  std::vector<const Entry*> known = snapshot.running();
  for (const Entry& record : std::views::values(snapshot.records)) known.push_back(&record);
  const auto found = std::ranges::find_if(known, [&](const Entry* entry) {
    return entry->copies != leader.copies && can_lead(snapshot, *entry, When::ever);
  });
  return found != known.end() ? (*found)->process.label : "";
}

std::int64_t count_replicas_at(const Snapshot& snapshot, const History& history,
                               std::int64_t position) {
  const Term* last = history.last_promoted();
  return std::ranges::count_if(snapshot.records, [&](const auto& record) {
    const Entry* replica = snapshot.entry_of(record.first);
    if (replica == nullptr || last == nullptr || record.first == last->candidate) return false;
    const bool is_read = !replica->reading.is_missing && !replica->reading.is_outdated;
    return is_read && replica->position >= position && replica->reason != Reason::unhealthy &&
           !replica->follow_runs() && has_followed_last_term(history, *replica);
  });
}

}  // namespace conclave::election
