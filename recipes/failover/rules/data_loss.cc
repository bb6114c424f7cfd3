#include "conclave/failover/rules/data_loss.h"

#include <algorithm>
#include <vector>

#include "conclave/failover/planted_bugs.h"
#include "conclave/failover/rules/eligibility.h"
#include "conclave/failover/rules/succession.h"

namespace conclave::election {
namespace {

// A number from a service that names no history may be a priority.
bool has_data(const Entry& entry) {
  return entry.position > 0 && !entry.provenance.history.empty();
}

// Returns the other candidate that `counts` and is furthest ahead of `entry`, or null.
template <class Predicate>
const Entry* best_ahead_of(const std::map<std::string, Entry>& records, const Entry& entry,
                           const Predicate& counts) {
  const Entry* best = &entry;
  for (const auto& [candidate, record] : records) {
    if (candidate == entry.candidate || !counts(record)) continue;
    if (record.position > best->position) best = &record;
  }
  return best != &entry ? best : nullptr;
}

// If the service of `entry` has lost data, returns the other in-sync candidate that has the most
// data. Returns null if nothing was lost, or if no other candidate has more.
const Entry* keeper_of_lost_data(const Memory& memory, const std::map<std::string, Entry>& records,
                                 const Entry& entry) {
  if (!entry.has_lost_data()) return nullptr;
  return best_ahead_of(records, entry,
                       [&](const Entry& other) { return is_in_sync(memory, other); });
}

bool is_ready_after_pause(const Snapshot& snapshot, const Entry& running) {
  return can_lead(snapshot, running, When::after_pause) && !running.reading.is_missing;
}

// Without a maximum lag, an emptied leader that nobody has followed is elected again, unless a
// candidate with data can lead. If none can, returns one that was running in that leader's term.
const Entry* unready_keeper_for_emptied(const Snapshot& snapshot, const Entry& entry) {
  const Term* last = snapshot.memory.last_promoted();
  if (entry.max_lag || entry.position != 0 || !entry.has_lost_data() || last == nullptr) {
    return nullptr;
  }
  const auto can_take_over = [&snapshot](const Entry* other) {
    return has_data(*other) && is_ready_after_pause(snapshot, *other);
  };
  if (std::ranges::any_of(snapshot.running(), can_take_over)) return nullptr;
  return best_ahead_of(snapshot.records, entry, [last](const Entry& other) {
    return has_data(other) && other.seen == last->id;
  });
}

std::string why_restore_would_be_undone(const Snapshot& snapshot) {
  const std::optional<Pause>& pause = snapshot.memory.pause;
  const Entry* leader = pause && !pause->key.empty() ? snapshot.holder_of(pause->key) : nullptr;
  if (leader == nullptr || !leader->pause.is_restored) return {};
  const std::string& value = leader->process.label;
  return value +
         " has gone back in the pause, as after a restore; to keep its data, stop the other "
         "candidates, and run --resume --force and --hand-over " +
         value + " --force; to replace its data with a replica's, run only --resume --force";
}

}  // namespace

bool exceeds_max_lag(const Memory& memory, const Rank& position, const Rank& max_lag) {
  if (CONCLAVE_PLANTED(ignores_max_lag)) return false;
  const Rank leaders = memory.leader_position();
  return max_lag && leaders && position && lag_of(*position, *leaders) > *max_lag;
}

bool has_caught_up(const Memory& memory, const std::optional<Entry>& successor,
                   const Rank& final_position) {
  if (!final_position || !successor || successor->reading.is_outdated ||
      successor->reading.is_missing)
    return false;
  const Rank reached = successor->candidate.empty() ? successor->rank : successor->position;
  return reached >= final_position && has_followed_last_term(memory, *successor);
}

const Entry* keeper_of_data_if_empty(const std::map<std::string, Entry>& records,
                                     const Entry& entry) {
  return entry.position == 0 ? best_ahead_of(records, entry, has_data) : nullptr;
}

bool lacks_data_of(const Entry& entry, const Entry& keeper) {
  return (entry.position == 0 || entry.has_lost_data()) && has_data(keeper) &&
         keeper.position > entry.position;
}

bool paused_leader_lacks_data(const Memory& memory, const std::map<std::string, Entry>& records,
                              const PausedLeader& leader) {
  if (CONCLAVE_PLANTED(resumes_emptied_leader) && !leader.has_max_lag) return false;
  if (leader.entry.has_lost_data() && leader.entry.copies != 0) return true;
  if (keeper_of_lost_data(memory, records, leader.entry) != nullptr) return true;
  bool is_emptied =
      leader.entry.has_lost_data() && keeper_of_data_if_empty(records, leader.entry) != nullptr;
  if (CONCLAVE_PLANTED(resumes_empty_without_follower)) is_emptied = false;
  if (is_emptied) return true;
  if (CONCLAVE_PLANTED(resumes_behind_follower)) return false;
  // The number that a service reports is either a replication position or a fixed priority. It
  // measures data only if --max-lag is set, or if it has been seen to change.
  const bool is_position = leader.has_max_lag || leader.position_moves;
  return is_position && leader.position < leader.best_follower;
}

bool is_only_writer(const std::map<std::string, Entry>& records, const Memory& memory,
                    const Entry& leader) {
  return leader.provenance.is_own && std::ranges::none_of(records, [&](const auto& record) {
           const Entry& other = record.second;
           return other.candidate != leader.candidate && other.provenance.is_own &&
                  has_followed_last_term(memory, other);
         });
}

std::string why_data_would_be_lost(const Snapshot& snapshot) {
  if (CONCLAVE_PLANTED(resumes_without_data)) return {};
  if (std::string why = why_restore_would_be_undone(snapshot); !why.empty()) return why;
  const Entry* best = nullptr;
  for (const Entry* entry : snapshot.running()) {
    if (!is_ready_after_pause(snapshot, *entry) || !is_in_sync(snapshot.memory, *entry)) continue;
    if (best == nullptr || entry->position > best->position) best = entry;
  }
  if (best == nullptr) return {};
  const Entry* keeper = keeper_of_lost_data(snapshot.memory, snapshot.records, *best);
  if (keeper == nullptr) keeper = unready_keeper_for_emptied(snapshot, *best);
  if (keeper == nullptr) return {};
  const Entry* running = snapshot.entry_of(keeper->candidate);
  Reason reason = running != nullptr ? running->reason : Reason::not_running;
  if (running != nullptr && can_lead(snapshot, *running, When::after_pause)) {
    reason = Reason::no_position;
  }
  return best->process.label + " has lost data in the pause, and " + keeper->process.label +
         ", which has them, cannot lead: " + sentence_of(reason) +
         "; bring it back, or accept the loss and resume with --force" +
         (best->max_lag ? "; if nobody leads then, use --hand-over VALUE --force" : "");
}

void find_disputes(Memory& merged, const Memory& stored, std::int64_t max_lag) {
  if (CONCLAVE_PLANTED(stale_leader_stays)) return;
  std::vector<Term>& terms = merged.terms;
  const auto is_stored = [&](const Term& term) { return stored.find(term.id) != nullptr; };
  const auto lost = std::find_if(terms.rbegin(), terms.rend(), [&](const Term& term) {
    return term.promoted && term.position && !is_stored(term);
  });
  if (lost == terms.rend()) return;
  // The store keeps only the newest terms. If its list is full, older terms were dropped on
  // purpose, and their absence is no sign of a restore.
  if (stored.terms.size() >= Memory::kTermsMax && std::none_of(lost, terms.rend(), is_stored))
    return;
  bool is_behind = false;
  for (auto term = lost.base(); term != terms.end(); ++term) {
    if (term->has_ended() && !term->promoted) continue;
    if (!term->chosen_at) return;
    is_behind =
        is_behind || lag_of(term->chosen_at.value_or(0), lost->position.value_or(0)) > max_lag;
    if (!is_behind) return;
    term->is_disputed = true;
  }
}

}  // namespace conclave::election
