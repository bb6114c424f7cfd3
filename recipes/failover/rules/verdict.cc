// Decides who leads next. decide(), at the end of this file, asks three questions, and the file
// answers them in order: must the candidate stay out of the queue, should it wait, and should it
// give way to another candidate? `Ranking` in succession.h says which of two candidates is better.

#include "conclave/failover/rules/verdict.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "conclave/base/check.h"
#include "conclave/base/text/display.h"
#include "conclave/failover/rules/alone.h"
#include "conclave/failover/rules/data_loss.h"
#include "conclave/failover/rules/demotion.h"
#include "conclave/failover/rules/eligibility.h"
#include "conclave/failover/rules/holders.h"
#include "conclave/failover/rules/succession.h"

namespace conclave::election {
namespace {

using Stage = Situation::Stage;

// Without max_lag, the first candidate in the queue waits this long for a possibly better one.
constexpr Duration kEnteringTimeout = std::chrono::seconds(1);
// Replication positions are usually read once a second, so a service with no answer for this long
// may be hung.
constexpr Duration kSuspiciousSilence = std::chrono::seconds(3);

Verdict stay_out(Reason reason, const Entry* other = nullptr) {
  return {Verdict::Kind::stay_out, reason, other != nullptr ? other->process.label : ""};
}

Verdict wait_for(Reason reason, const Entry* other = nullptr, Instant until = Instant::max()) {
  return {Verdict::Kind::wait, reason, other != nullptr ? other->process.label : "", until};
}

bool is_last_leader(const History& history, const Entry& entry) {
  const Term* last = history.last_promoted();
  return last != nullptr && last->candidate == entry.candidate;
}

// 1. Must the candidate stay out of the queue?

bool is_forced(const Situation& at) {
  const Signal* invitation = at.snapshot->invitation_for(at.own.key);
  return invitation != nullptr && invitation->force;
}

// Whether the candidate led the latest term, stepped down cleanly, and has lost no data since.
bool has_all_of_last_term(const History& history, const Entry& own) {
  const Term& last = history.terms.back();
  const bool was_orderly =
      last.why_ended() == TermEnd::quit || last.why_ended() == TermEnd::hand_over;
  return last.candidate == own.candidate && last.promoted && last.demoted && was_orderly &&
         own.led.final_term == last.id && !own.has_fallen_position() &&
         own.position >= last.position;
}

// Whether the candidate led the latest term without replicas, and has lost no data since. It must
// not wait for those replicas, because they may have been down for the whole term.
bool has_all_of_lone_term(const Situation& at) {
  const auto record = at.records.find(at.own.candidate);
  return record != at.records.end() && has_unreplicated_writes(record->second) &&
         at.history.terms.back().candidate == at.own.candidate &&
         is_last_leader(at.history, at.own) && at.own.position >= at.history.leader_position();
}

// With --copies, a candidate leads only if it is certain to have every acknowledged write.
std::optional<Verdict> objection_by_copies(const Situation& at, const Holders& holders) {
  if (at.history.vacant_after() == 0 || holders.deciding_term() == nullptr) return std::nullopt;
  // In a hand-over, the demoted leader has already checked that its successor has everything.
  const std::optional<Signal>& given = at.snapshot->given;
  if (given && given->has_caught_up && at.snapshot->is_head(at.queue_key)) return std::nullopt;
  if (!holders.has_reported(at.own)) return stay_out(Reason::detaching);
  if (const Entry* leader = holders.lone_leader_ahead_of(at.own)) {
    return stay_out(Reason::may_lack_writes, leader);
  }
  if (has_all_of_last_term(at.history, at.own) || has_all_of_lone_term(at)) {
    return std::nullopt;
  }
  const std::vector<std::string> doubts = holders.possibly_ahead_of(at.own);
  if (std::ssize(doubts) < at.own.copies) return std::nullopt;
  return Verdict{Verdict::Kind::stay_out, Reason::may_lack_writes, joined(doubts, " and ")};
}

// A service that has restarted empty can be within the maximum lag, although it lacks everything.
std::optional<Verdict> objection_to_empty_service(const Situation& at) {
  const Entry* keeper =
      keeper_of_lost_data(Occasion::election_within_lag, at.history, at.records, at.own);
  if (keeper == nullptr) return std::nullopt;
  return stay_out(Reason::may_lack_writes, keeper);
}

// With a maximum lag, a candidate whose data may be too old never leads, however long it waits.
std::optional<Verdict> objection_to_data(const Situation& at) {
  if (!at.own.max_lag || is_forced(at)) return std::nullopt;
  const Term* last = at.history.last_promoted();
  if (last != nullptr && last->is_disputed) return stay_out(Reason::disputed);
  std::optional<Holders> holders;
  if (at.own.copies != 0 && at.snapshot->acting_leader() == nullptr) {
    holders.emplace(at.history, at.records, at.own.copies);
  }
  // With --copies, compare with the last leader that could acknowledge writes.
  if (holders ? !holders->has_comparable_position(at.own) : !is_in_sync(at.history, at.own)) {
    return stay_out(Reason::out_of_sync);
  }
  // Leave the queue if the replication position cannot be read, so as not to block the candidates
  // behind.
  if (at.own.reading.is_missing || at.is_reading_overdue) return stay_out(Reason::no_position);
  if (at.is_behind) return stay_out(Reason::behind);
  return holders ? objection_by_copies(at, *holders) : objection_to_empty_service(at);
}

// Returns a known candidate that might be better than this one but cannot take over yet, because it
// is not running, is unhealthy, has no replication position or has not joined the queue. Returns
// null if there is none.
const Entry* better_absentee(const Situation& at) {
  const bool positions_move = at.own.max_lag || at.position_moves;
  const Entry* best = nullptr;
  Ranking highest{is_in_sync(at.history, at.own), at.own.current_rank()};
  for (const auto& [candidate, record] : at.records) {
    if (candidate == at.own.candidate || !can_lead(*at.snapshot, record, When::ever)) continue;
    const Entry* running = at.snapshot->entry_of(candidate);
    const bool has_led = is_last_leader(at.history, record);
    Ranking ranking{is_in_sync(at.history, record), likely_position(at.history, record)};
    if (running != nullptr && can_lead(*at.snapshot, *running, When::if_forced) &&
        !running->reading.is_missing) {
      // The leadership can be passed only to a candidate that is in the queue and is not waiting
      // for others. So treat any other running candidate as absent.
      const bool is_queued = at.snapshot->place_of(running->key) != nullptr;
      if ((is_queued && !running->waits_for_better()) || running->is_held_by_max_lag()) continue;
      ranking.rank = running->rank;
    } else if (has_led && positions_move && !at.history.last_promoted()->demoted) {
      // A crashed leader may have accepted more writes after it last stored its position.
      return &record;
    }
    // A hook may have changed this candidate's data, so it may be ahead of its stored position.
    if (record.reading.is_outdated && ranking.in_sync && (positions_move || !has_led))
      return &record;
    if (ranking <= highest) continue;
    best = &record;
    highest = ranking;
  }
  return best;
}

// Whether waiting for absent candidates is pointless. It is if there is a leader, if this candidate
// has been chosen, or if another queued candidate has finished waiting and will lead.
bool is_choice_in_flight(const Situation& at) {
  const Snapshot& snapshot = *at.snapshot;
  if (snapshot.acting_leader() != nullptr || snapshot.invitation_for(at.own.key) != nullptr) {
    return true;
  }
  if (snapshot.is_head(at.queue_key)) {
    const Term* own = at.history.find(at.own_term);
    return snapshot.given || (own != nullptr && !own->has_ended());
  }
  return std::ranges::any_of(snapshot.queue, [&](const Place& place) {
    return place.kv.key != at.queue_key && !(place.entry && place.entry->in_first_ttl);
  });
}

// A candidate that still cannot read its replication position one TTL after starting would be a
// poor leader. It stays out of the queue if a better candidate is known and another candidate has
// just started, which suggests that more are coming back. This wait ends two TTLs after the
// candidate first saw that nobody leads.
std::optional<Verdict> objection_while_silent(const Situation& at) {
  const Instant until = at.vacant_since + 2 * at.ttl;
  if (!at.own.reading.is_missing || at.history.vacant_after() == 0 || at.now >= until)
    return std::nullopt;
  const auto has_just_come_back = [&](const Entry* other) {
    return other->in_first_ttl && other->candidate != at.own.candidate;
  };
  const Entry* better = better_absentee(at);
  if (better == nullptr || std::ranges::none_of(at.snapshot->running(), has_just_come_back)) {
    return std::nullopt;
  }
  return Verdict{Verdict::Kind::stay_out, Reason::better_absent, better->process.label, until};
}

// During its first TTL, a candidate stays out of the queue if a better candidate is known but not
// ready yet. Otherwise the first to restart after an outage would win, even with older data.
std::optional<Verdict> objection_after_return(const Situation& at) {
  if (is_choice_in_flight(at)) return std::nullopt;
  if (!at.own.in_first_ttl) return objection_while_silent(at);
  // With --copies, there is no need to wait for a better candidate: objection_to_data() has already
  // checked that this candidate has every acknowledged write.
  if (at.own.copies != 0 && at.history.last_promoted() != nullptr) return std::nullopt;
  if (const Entry* better = better_absentee(at)) return stay_out(Reason::better_absent, better);
  // With max_lag, also wait if the store has no promoted term. It may have been wiped, and running
  // candidates need time to write their terms back.
  if (at.own.max_lag && at.history.last_promoted() == nullptr) {
    return stay_out(Reason::store_may_be_wiped);
  }
  return std::nullopt;
}

// A leader may restart empty, or from an old dump, before any replica has followed it. It would be
// re-elected, and the replicas would copy the loss. So it stays out of the queue for up to two TTLs
// while a candidate with the lost data can lead. With max_lag, objection_to_data() decides.
std::optional<Verdict> objection_to_leader_without_data(const Situation& at) {
  const Instant until = std::max(at.vacant_since, at.recovered_at) + 2 * at.ttl;
  if (at.own.max_lag || is_forced(at) || at.now >= until) return std::nullopt;
  if (!is_last_leader(at.history, at.own) || !at.history.last_promoted()->has_ended())
    return std::nullopt;
  const auto is_better = [&](const Entry* other) {
    // A candidate has no rank if its position cannot be read, or if its promotion has failed.
    const bool takes_over = other->notes.is_loading
                                ? can_lead(*at.snapshot, *other, When::ever)
                                : can_lead(*at.snapshot, *other, When::soon) && other->rank;
    return takes_over && has_lost_data_of(Occasion::re_election, at.history, at.own, *other,
                                          at.position_at_promotion);
  };
  const std::vector<const Entry*> running = at.snapshot->running();
  const auto better = std::ranges::find_if(running, is_better);
  if (better == running.end()) return std::nullopt;
  return Verdict{Verdict::Kind::stay_out, Reason::may_lack_writes, (*better)->process.label, until};
}

std::optional<Verdict> reason_to_stay_out(const Situation& at) {
  if (at.own.reason != Reason::none) return stay_out(at.own.reason);
  // After a failover pause or a cancelled hand-over, the leader continues unless it lacks data.
  if (at.stage == Stage::resuming) {
    const bool lacks_data = at.is_behind || (at.own.copies != 0 && at.own.has_fallen_position());
    return lacks_data ? std::optional(stay_out(Reason::behind)) : std::nullopt;
  }
  if (at.is_kept_by_pause) return stay_out(Reason::paused);
  // Do not promote a service whose demotion hook cannot start. A leader that continues its term is
  // exempt, because its service is already promoted.
  if (at.own.notes.cannot_demote) return stay_out(Reason::cannot_demote);
  if (at.snapshot == nullptr) return at.last_objection;
  if (const Reason bar = bar_to_leading(*at.snapshot, at.own); bar != Reason::none) {
    return stay_out(bar);
  }
  if (is_held_by_pause(*at.snapshot, at.history, at.queue_key)) return stay_out(Reason::paused);
  if (at.clearance.kind == Clearance::Kind::unlisted && !is_forced(at)) {
    return stay_out(Reason::not_on_roster);
  }
  if (const Entry* former = undemoted_leader(at.history, at.records);
      former != nullptr && !is_asynchronous(at.own) && !is_forced(at)) {
    return stay_out(Reason::demotion_awaited, former);
  }
  if (std::optional<Verdict> objection = objection_to_data(at)) return objection;
  if (std::optional<Verdict> objection = objection_to_leader_without_data(at)) return objection;
  return objection_after_return(at);
}

// 2. Should the first candidate in the queue wait?

// Returns a queued candidate, possibly this one, that cannot be ranked yet because a hook might
// have changed its data since its position was read. Out-of-sync candidates count only if no
// candidate is in sync. Returns null if there is no such candidate, or nobody to compare it with.
const Entry* rival_with_outdated_position(const Situation& at) {
  std::vector<const Entry*> rivals{&at.own};
  for (std::size_t i = 1; i < at.snapshot->queue.size(); ++i) {
    const std::optional<Entry>& entry = at.snapshot->queue[i].entry;
    if (entry && can_lead(*at.snapshot, *entry, When::now)) rivals.push_back(&*entry);
  }
  const auto is_out_of_sync = [&](const Entry* entry) { return !is_in_sync(at.history, *entry); };
  if (!std::ranges::all_of(rivals, is_out_of_sync)) std::erase_if(rivals, is_out_of_sync);
  const auto outdated =
      std::ranges::find_if(rivals, [](const Entry* one) { return one->reading.is_outdated; });
  return rivals.size() > 1 && outdated != rivals.end() ? *outdated : nullptr;
}

// Whether this candidate lacks --copies while another candidate has it. The best candidate may then
// be outside the queue, and a crashed leader could be replaced before positions are published. So
// the first candidate waits for the others, as it does with a maximum lag.
bool is_mixed(const Situation& at) {
  return at.own.copies == 0 && std::ranges::any_of(at.snapshot->running(), &Entry::copies);
}

// Whether we must wait for `other` to publish how much data it had when the last term ended.
bool owes_position(const Situation& at, const Entry& other) {
  const TermId ended = at.history.vacant_after();
  if (ended == 0 || other.reading.after_term == ended) return false;
  if (!at.own.max_lag || !other.max_lag) {
    return is_mixed(at) && !other.candidate.empty() &&
           can_lead(*at.snapshot, other, When::if_forced);
  }
  // Wait even for an old leader that cannot lead again, since its final position defines our lag.
  return is_last_leader(at.history, other) ||
         (can_lead(*at.snapshot, other, When::if_forced) && is_in_sync(at.history, other));
}

// Whether --copies has shown that this candidate has every acknowledged write. Call this only for a
// candidate that need not stay out of the queue.
bool is_known_complete(const Situation& at) {
  return at.own.copies != 0 && at.history.vacant_after() != 0 &&
         at.history.last_promoted() != nullptr;
}

// Whether `other` will pass its --copies check, once it sees the positions that we have seen.
bool will_meet_copies(const Situation& at, const Entry& other) {
  if (other.copies == 0) return false;
  // Our stored record may not have our latest position yet.
  std::map<std::string, Entry> records = at.records;
  Entry& own = records[at.own.candidate];
  const Entry stored = std::exchange(own, at.own);
  own.supports = stored.supports;
  own.alone = stored.alone;
  const Holders holders(at.history, records, other.copies);
  return holders.lone_leader_ahead_of(other) == nullptr &&
         std::ssize(holders.possibly_ahead_of(other)) < other.copies;
}

// Whether `other` is a better candidate that is about to join the queue.
bool is_about_to_enter(const Situation& at, const Entry& other) {
  const bool awaits_reports = other.reason == Reason::may_lack_writes &&
                              !other.has_fallen_position() && will_meet_copies(at, other);
  const bool is_released = other.copies != 0 && is_mixed(at);
  return (is_released || other.in_first_ttl || (at.own.max_lag && other.max_lag)) &&
         can_lead(*at.snapshot, other,
                  awaits_reports || is_released ? When::if_forced : When::soon) &&
         Ranking::of(at.history, other) > Ranking::of(at.history, at.own);
}

// With --max-lag, `other` might be the only candidate that has the latest writes. Returns a reason
// to wait if `other` has not reported its position, or is ahead of us but unhealthy. Otherwise
// returns Reason::none. This check is skipped with --copies, which has its own check.
Reason reason_to_wait_for_data(const Situation& at, const Entry& other) {
  const TermId ended = at.history.vacant_after();
  if (!at.own.max_lag || !other.max_lag || at.own.copies != 0 || ended == 0) return Reason::none;
  if (other.candidate == at.own.candidate || !can_lead(*at.snapshot, other, When::ever) ||
      !is_in_sync(at.history, other)) {
    return Reason::none;
  }
  if (is_last_leader(at.history, other)) {
    // `other` is the failed leader. If every in-sync replica is running, one of the replicas has
    // all synchronously replicated writes. So wait for `other` only if an in-sync replica is down.
    const bool misses_replica = std::ranges::any_of(at.records, [&](const auto& record) {
      return at.snapshot->entry_of(record.first) == nullptr &&
             is_in_sync(at.history, record.second);
    });
    if (other.reading.is_missing || !misses_replica) return Reason::none;
  } else if (other.reading.after_term != ended || other.reading.is_missing) {
    return Reason::position_awaited;
  }
  const bool is_ahead = other.reason == Reason::unhealthy && other.position > at.own.position;
  return is_ahead ? Reason::recovery_awaited : Reason::none;
}

// The time at which the first candidate stops waiting for a position or a better candidate. If
// --copies proves that it has every write, the wait is counted from the loss of the leader.
Instant end_of_comparison(const Situation& at) {
  const Instant latest =
      at.has_turn_since + (at.own.max_lag || is_mixed(at) ? at.ttl : kEnteringTimeout);
  if (!is_known_complete(at)) return latest;
  return std::min(latest, std::max(at.has_turn_since + kEnteringTimeout, at.vacant_since + at.ttl));
}

// The time at which the wait for the position of `other` ends. With --copies, we wait only briefly
// for a replica that has seen the term end but is slow to detach. Other candidates get the full
// timeout: the last leader may have unreplicated writes, and a silent candidate may know of terms
// that a restore has removed.
Instant end_of_wait_for_position(const Situation& at, const Entry& other) {
  const Instant until = end_of_comparison(at);
  // `other` makes us ignore --copies, but may be dead. Wait until it reports, fails or expires.
  const auto stored = at.records.find(at.own.candidate);
  const bool is_overruled = stored != at.records.end() && stored->second.copies > at.own.copies;
  if (is_overruled && other.copies == 0 && other.reason == Reason::none) return Instant::max();
  const bool is_needless = is_known_complete(at) && other.reason == Reason::detaching &&
                           !is_last_leader(at.history, other);
  return is_needless ? std::min(until, at.has_turn_since + kEnteringTimeout) : until;
}

std::optional<Verdict> wait_for_candidate(const Situation& at, const Entry& other) {
  // `other` has seen a term that the store has lost in a wipe or restore, and will write it back.
  if (at.own.max_lag && other.seen != 0 && at.history.find(other.seen) == nullptr) {
    return wait_for(Reason::history_awaited, &other, at.has_turn_since + at.ttl);
  }
  if (owes_position(at, other)) {
    return wait_for(Reason::position_awaited, &other, end_of_wait_for_position(at, other));
  }
  // A candidate writes its queue key and its status key separately. We can give way to that
  // candidate only when both keys have arrived.
  const bool has_entered =
      at.snapshot->place_of(other.key) != nullptr && can_lead(*at.snapshot, other, When::now);
  if (!has_entered && is_about_to_enter(at, other)) {
    return wait_for(Reason::better_entering, &other, end_of_comparison(at));
  }
  // When a failed demotion finally succeeds, all candidates join the queue at once, in any order.
  if (other.reason == Reason::demotion_awaited &&
      Ranking::of(at.history, other) > Ranking::of(at.history, at.own)) {
    return wait_for(Reason::better_entering, &other, end_of_comparison(at));
  }
  return std::nullopt;
}

// If the service has not answered a replication position query for a while, wait for one more
// answer, so that a hung service is not promoted. With --max-lag, a new answer is required anyway.
std::optional<Verdict> wait_for_sign_of_life(const Situation& at) {
  if (at.own.max_lag || at.own.reading.after_term == at.history.vacant_after()) return std::nullopt;
  const Instant until = at.has_turn_since + at.ttl;
  const bool is_awaited = is_mixed(at) || at.answered_at + kSuspiciousSilence < at.has_turn_since;
  if (!is_awaited || at.now >= until) return std::nullopt;
  return wait_for(Reason::own_position_stale, nullptr, until);
}

std::optional<Verdict> reason_to_wait(const Situation& at) {
  const Snapshot& snapshot = *at.snapshot;
  const std::optional<Signal>& given = snapshot.given;
  // The waits below serve to compare data. Skip them if this candidate stores no replication
  // position, or if an operator has chosen it with --force.
  if (at.own.candidate.empty() || (given && given->force)) return std::nullopt;
  if (given && given->has_caught_up && !at.own.reading.is_outdated) return std::nullopt;
  if (!has_fresh_position(at.history, at.own)) return wait_for(Reason::own_position_stale);
  if (given && (given->by_operator || !at.own.max_lag)) return std::nullopt;
  if (std::optional<Verdict> wait = wait_for_sign_of_life(at)) return wait;

  const Instant until = end_of_comparison(at);
  if (const Entry* rival = at.now < until ? rival_with_outdated_position(at) : nullptr) {
    return wait_for(Reason::position_awaited, rival, until);
  }
  for (const Entry* other : snapshot.running()) {
    if (snapshot.head()->entry && other == &*snapshot.head()->entry) continue;
    std::optional<Verdict> wait = wait_for_candidate(at, *other);
    if (wait && at.now < wait->until) return wait;
  }
  // Count the wait for other candidates' data from when the leader was lost. Otherwise each
  // candidate that became first in the queue would wait a full TTL again.
  const Instant data_until = std::min(until, at.vacant_since + at.ttl);
  if (at.now >= data_until) return std::nullopt;
  for (const Entry* other : snapshot.running()) {
    const Reason reason = reason_to_wait_for_data(at, *other);
    if (reason != Reason::none) return wait_for(reason, other, data_until);
  }
  return std::nullopt;
}

// In failsafe mode, the old leader keeps leading after its lease has expired, as long as its peers
// promise not to lead. So wait until those promises have run out.
std::optional<Verdict> wait_for_promises(const Situation& at) {
  if (at.clearance.kind == Clearance::Kind::promised) {
    return wait_for(Reason::promised, nullptr, at.clearance.until);
  }
  if (at.clearance.kind == Clearance::Kind::awaits_release)
    return wait_for(Reason::release_awaited);
  return std::nullopt;
}

// Returns a leader in failsafe mode that has lost its key and has rejoined the queue, or null.
const Place* returning_leader(const Snapshot& snapshot) {
  for (std::size_t i = 1; i < snapshot.queue.size() && snapshot.queue[i].entry; ++i) {
    if (snapshot.queue[i].entry.value().failsafe.leads_without_key) return &snapshot.queue[i];
  }
  return nullptr;
}

}  // namespace

bool is_held_by_pause(const Snapshot& snapshot, const History& history,
                      const std::string& queue_key) {
  return history.pause && (snapshot.acting_leader() == nullptr || snapshot.is_head(queue_key));
}

bool has_fresh_position(const History& history, const Entry& entry) {
  if (!entry.max_lag) return true;
  const TermId ended = history.vacant_after();
  return !entry.reading.is_outdated && (ended == 0 || entry.reading.after_term == ended);
}

bool awaits_loading(const Snapshot& snapshot, const History& history, const Entry& own) {
  if (snapshot.acting_leader() != nullptr) return false;
  const Ranking ranking{is_in_sync(history, own), own.position};
  return std::ranges::any_of(snapshot.running(), [&](const Entry* other) {
    if (!other->notes.is_loading || !can_lead(snapshot, *other, When::ever) ||
        other->candidate == own.candidate)
      return false;
    if (own.in_first_ttl) return true;
    // An in-sync replica that has data takes over without waiting for the last leader to reload.
    if (is_last_leader(history, *other) && ranking.in_sync && own.position > 0) return false;
    return Ranking{is_in_sync(history, *other), other->position} > ranking;
  });
}

bool has_everybody_reported(const Snapshot& snapshot, const History& history,
                            const std::map<std::string, Entry>& records) {
  const TermId ended = history.vacant_after();
  if (ended == 0 || !history.terms.back().demoted) return false;
  return std::ranges::all_of(records, [&](const auto& record) {
    const Entry* running = snapshot.entry_of(record.first);
    return running != nullptr && running->reading.after_term == ended &&
           running->reason != Reason::demotion_fails;
  });
}

// 3. Should the first candidate in the queue give way to another?

// A candidate that was chosen as successor does not give way to a better candidate. Otherwise
// changing priorities could pass the leadership around for ever.
const Place* better_in_queue(const Snapshot& snapshot, const History& history, const Entry& own) {
  if (const Place* leader = returning_leader(snapshot)) return leader;
  return snapshot.given ? nullptr : better_than(snapshot, history, Ranking::of(history, own));
}

Verdict decide(const Situation& at) {
  if (std::optional<Verdict> objection = reason_to_stay_out(at)) return *objection;
  if (at.stage == Stage::campaigning || at.snapshot == nullptr ||
      !at.snapshot->is_head(at.queue_key)) {
    return wait_for(Reason::not_first);
  }

  const bool chooses = at.stage == Stage::choosing;
  if (const Place* leader = chooses ? returning_leader(*at.snapshot) : nullptr) {
    return {Verdict::Kind::pass, Reason::leader_returns, leader->label()};
  }
  if (std::optional<Verdict> wait = chooses ? reason_to_wait(at) : std::nullopt) return *wait;

  if (at.is_asked_to_pass) {
    const Signal* request = at.snapshot->pending_request();
    const Place* successor = request != nullptr ? at.snapshot->find(request->to) : nullptr;
    CONCLAVE_CHECK(successor != nullptr, "a request that can be met names a key in the queue");
    return {Verdict::Kind::pass, Reason::hand_over, successor->label()};
  }
  if (const Place* better = chooses ? better_in_queue(*at.snapshot, at.history, at.own) : nullptr) {
    return {Verdict::Kind::pass, Reason::better_in_queue, better->label()};
  }
  return wait_for_promises(at).value_or(Verdict{Verdict::Kind::lead});
}

}  // namespace conclave::election
