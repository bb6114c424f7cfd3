#include "conclave/failover/rules/data_loss.h"

#include <algorithm>
#include <ranges>
#include <vector>

#include "conclave/failover/rules/eligibility.h"
#include "conclave/failover/rules/succession.h"

namespace conclave::election {
namespace {

// If the service reports no history id, its number may be a priority rather than a position.
bool has_data(const Entry& entry) {
  return entry.position > 0 && !entry.provenance.history.empty();
}

struct Evidence {
  // A position that the service once had. If this is unknown, only an empty service counts as loss.
  Rank had;
  bool is_comparable = false;  // the other candidate's position counts the same writes
};

// Returns nullopt if the service's position cannot show a loss.
std::optional<Evidence> evidence_at(Occasion occasion, const History& history, const Entry& entry,
                                    const Entry& keeper, const Rank& position_at_promotion) {
  const std::string& history_id = entry.provenance.history;
  const Rank fallen_from = entry.has_fallen_position() ? entry.highest_position : Rank();
  switch (occasion) {
    case Occasion::re_election:
      // `keeper` may be ahead merely because it has writes that a failover abandoned. So the leader
      // has lost data only if its position is lower than it was at the promotion.
      if (history_id.empty() || entry.led.is_renumbered) return std::nullopt;
      return Evidence{position_at_promotion, keeper.provenance.history == history_id};
    case Occasion::election_within_lag: {
      // A partial loss is left to the check of max_lag. If the last term reset the numbering,
      // position 0 does not indicate a loss, and an empty service is out of sync anyway.
      const Term* last = history.last_promoted();
      const bool had_data = last != nullptr && last->has_ended() && history.leader_position() > 0;
      if (history_id.empty() || !had_data || !last->new_history.empty()) return std::nullopt;
      return Evidence{};
    }
    case Occasion::resume:
      // During a pause every drop in position is recorded, so no drop means that nothing was lost.
      if (!fallen_from) return std::nullopt;
      return Evidence{fallen_from, is_in_sync(history, keeper)};
    case Occasion::upgrade:
      // A false alarm only delays the rollout, so compare with any server that has data.
      return Evidence{fallen_from, has_data(keeper)};
  }
  return std::nullopt;
}

// Returns the candidate that satisfies `counts` and has most of `entry`'s lost data, if any.
template <class Predicate>
const Entry* best_keeper(Occasion occasion, const History& history,
                         const std::map<std::string, Entry>& records, const Entry& entry,
                         const Predicate& counts) {
  const Entry* best = nullptr;
  for (const Entry& record : std::views::values(records)) {
    if (!has_lost_data_of(occasion, history, entry, record) || !counts(record)) continue;
    if (best == nullptr || record.position > best->position) best = &record;
  }
  return best;
}

bool is_ready_after_pause(const Snapshot& snapshot, const Entry& running) {
  return can_lead(snapshot, running, When::after_pause) && !running.reading.is_missing;
}

// Returns the candidate whose data would be overwritten if `winner` led after the pause, or null.
const Entry* keeper_at_risk(const Snapshot& snapshot, const Entry& winner) {
  const History& history = snapshot.history;
  const auto keeper_that = [&](const auto& counts) {
    return best_keeper(Occasion::resume, history, snapshot.records, winner, counts);
  };
  const Entry* in_sync = keeper_that([&](const Entry& one) { return is_in_sync(history, one); });
  const Term* last = history.last_promoted();
  if (in_sync != nullptr || winner.max_lag || last == nullptr) return in_sync;
  // Without a maximum lag, an empty leader that nobody has followed is re-elected, unless a
  // candidate with data can lead. If none can, look for data on a candidate that saw the term.
  const auto can_take_over = [&snapshot](const Entry* other) {
    return has_data(*other) && is_ready_after_pause(snapshot, *other);
  };
  if (std::ranges::any_of(snapshot.running(), can_take_over)) return nullptr;
  return keeper_that([last](const Entry& one) { return one.seen == last->id; });
}

std::string why_restore_would_be_undone(const Snapshot& snapshot) {
  const std::optional<Pause>& pause = snapshot.history.pause;
  const Entry* leader = pause && !pause->key.empty() ? snapshot.holder_of(pause->key) : nullptr;
  if (leader == nullptr || !leader->pause.is_restored) return {};
  const std::string& value = leader->process.label;
  return value +
         " has gone back in the pause, as after a restore; to keep its data, stop the other "
         "candidates, and run --resume --force and --hand-over " +
         value + " --force; to replace its data with a replica's, run only --resume --force";
}

}  // namespace

bool exceeds_max_lag(const History& history, const Rank& position, const Rank& max_lag) {
  const Rank leaders = history.leader_position();
  return max_lag && leaders && position && lag_of(*position, *leaders) > *max_lag;
}

bool has_caught_up(const History& history, const std::optional<Entry>& successor,
                   const Rank& final_position) {
  if (!final_position || !successor || successor->reading.is_outdated ||
      successor->reading.is_missing)
    return false;
  const Rank reached = successor->candidate.empty() ? successor->rank : successor->position;
  return reached >= final_position && has_followed_last_term(history, *successor);
}

bool has_lost_data_of(Occasion occasion, const History& history, const Entry& entry,
                      const Entry& keeper, const Rank& position_at_promotion) {
  if (keeper.candidate == entry.candidate || !entry.position || keeper.position <= entry.position) {
    return false;
  }
  const auto known = evidence_at(occasion, history, entry, keeper, position_at_promotion);
  if (!known) return false;
  // A position counts only the writes since replication began. An empty service lacks the older
  // data too, so it has lost data if `keeper` has any, even data with a different history id.
  const bool is_emptied = entry.position == 0 && known->had != 0 && has_data(keeper);
  return is_emptied || (entry.position < known->had && known->is_comparable);
}

const Entry* keeper_of_lost_data(Occasion occasion, const History& history,
                                 const std::map<std::string, Entry>& records, const Entry& entry) {
  return best_keeper(occasion, history, records, entry, [](const Entry&) { return true; });
}

bool paused_leader_lacks_data(const History& history, const std::map<std::string, Entry>& records,
                              const PausedLeader& leader) {
  if (leader.entry.has_fallen_position() && leader.entry.copies != 0) return true;
  if (keeper_of_lost_data(Occasion::resume, history, records, leader.entry) != nullptr) return true;
  // The number that a service reports is either a replication position or a fixed priority. It
  // measures data only if --max-lag is set, or if it has been seen to change.
  const bool is_position = leader.has_max_lag || leader.position_moves;
  return is_position && leader.position < leader.best_follower;
}

bool is_only_writer(const std::map<std::string, Entry>& records, const History& history,
                    const Entry& leader) {
  return leader.provenance.is_own && std::ranges::none_of(records, [&](const auto& record) {
           const Entry& other = record.second;
           return other.candidate != leader.candidate && other.provenance.is_own &&
                  has_followed_last_term(history, other);
         });
}

std::string why_data_would_be_lost(const Snapshot& snapshot) {
  if (std::string why = why_restore_would_be_undone(snapshot); !why.empty()) return why;
  const Entry* best = nullptr;
  for (const Entry* entry : snapshot.running()) {
    if (!is_ready_after_pause(snapshot, *entry) || !is_in_sync(snapshot.history, *entry)) continue;
    if (best == nullptr || entry->position > best->position) best = entry;
  }
  if (best == nullptr) return {};
  const Entry* keeper = keeper_at_risk(snapshot, *best);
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

void find_disputes(History& merged, const History& stored, std::int64_t max_lag) {
  std::vector<Term>& terms = merged.terms;
  const auto is_stored = [&](const Term& term) { return stored.find(term.id) != nullptr; };
  const auto lost = std::find_if(terms.rbegin(), terms.rend(), [&](const Term& term) {
    return term.promoted && term.position && !is_stored(term);
  });
  if (lost == terms.rend()) return;
  // The store keeps only the newest terms. If its list is full, older terms were dropped on
  // purpose, and their absence is no sign of a restore.
  if (stored.terms.size() >= History::kTermsMax && std::none_of(lost, terms.rend(), is_stored))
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
