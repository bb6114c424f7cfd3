#include "conclave/failover/rules/holders.h"

#include <algorithm>
#include <ranges>

#include "conclave/base/check.h"
#include "conclave/base/text/display.h"
#include "conclave/failover/rules/alone.h"
#include "conclave/failover/rules/eligibility.h"
#include "conclave/failover/rules/histories.h"
#include "conclave/failover/rules/succession.h"

namespace conclave::election {
namespace {

bool is_holder_of(const std::set<std::string>& leaders, const Entry& entry) {
  // A candidate without --copies, or of an earlier release, does not store which leader it
  // replicates. To be safe, assume that it replicates one of `leaders`.
  if (leaders.contains(entry.candidate) || entry.upstreams.empty()) return true;
  return std::ranges::any_of(entry.upstreams, [&](const std::string& upstream) {
    return upstream == kAnyUpstream || leaders.contains(upstream);
  });
}

// Whether the candidate won `term` or may have replicated its winner, and has data from that term.
bool may_have_writes_of(const Term& term, const Entry& entry) {
  return is_holder_of({term.candidate}, entry) && entry.position > term.chosen_at;
}

Error lack_of_hooks(const Entry& leader) {
  return {Errc::refused, printable(leader.process.label) +
                             " has led with --copies, which needs the hooks priority-from and "
                             "on-detach; add them, or give that leader --copies 1 and risk writes"};
}

}  // namespace

Holders::Holders(const History& history, const std::map<std::string, Entry>& records,
                 std::int64_t copies)
    : history_(history), records_(records), copies_(copies) {
  CONCLAVE_CHECK(copies > 0, "holders are counted only for a candidate that knows the copies");
  std::set<TermId> terms;  // `term` and all later terms
  for (const Term& term : std::views::reverse(history.terms)) {
    terms.insert(term.id);
    if (!term.promoted) {
      leaders_.insert(term.candidate);
      if (count_holders_of({term.candidate}, {}) >= copies) unnoticed_.push_back(&term);
      continue;
    }
    deciding_ = &term;
    leaders_.insert(term.candidate);
    promoted_leaders_.insert(term.candidate);
    terms_of_history_.insert(term.id);
    // Ignore the terms before a leader chosen with --force: the operator has accepted their loss.
    const bool was_forced = !term.chosen_at;
    const bool may_have_acknowledged = term.had_more_holders || may_have_led_alone(term) ||
                                       count_holders_of(promoted_leaders_, terms) >= copies;
    // Also stop at a term in which the service reset its replication offsets. Positions from
    // earlier terms cannot be compared with positions after the reset.
    if (was_forced || may_have_acknowledged || !term.new_history.empty()) break;
  }
  if (deciding_ != nullptr) add_earlier_terms_of_same_leader();
}

// If the same leader won several terms in a row and lost no data, a replica that synced in any of
// those terms is still in sync. The replica's service keeps replicating that leader, even if the
// replica's `elect` process missed the re-election.
void Holders::add_earlier_terms_of_same_leader() {
  const Term* later = deciding_;
  for (const Term& term : std::views::reverse(history_.terms)) {
    if (&term >= deciding_ || !term.promoted) continue;
    if (term.candidate != later->candidate || !later->chosen_at) return;
    if (later->chosen_at < term.position || !later->new_history.empty()) return;
    terms_of_history_.insert(term.id);
    later = &term;
  }
}

// Counts the candidates that may have the writes of `leaders`: the leaders themselves, their
// possible replicas, and the candidates that last synced in one of `terms`.
std::int64_t Holders::count_holders_of(const std::set<std::string>& leaders,
                                       const std::set<TermId>& terms) const {
  return std::ranges::count_if(records_, [&](const auto& record) {
    return is_holder_of(leaders, record.second) || terms.contains(record.second.synced);
  });
}

bool Holders::includes(const Entry& entry) const {
  return deciding_ != nullptr && is_holder_of(leaders_, entry);
}

bool Holders::shares_history(const Entry& entry) const {
  if (deciding_ != nullptr && is_of_other_history(*history_.last_promoted(), entry)) return false;
  return deciding_ == nullptr || !entry.settings.must_follow ||
         terms_of_history_.contains(entry.synced) || promoted_leaders_.contains(entry.candidate);
}

// Between two terms of one leader, another candidate may have been promoted without recording it.
// That candidate's writes then have the same positions as the leader's later acknowledged writes.
bool Holders::has_comparable_position(const Entry& entry) const {
  if (!shares_history(entry)) return false;
  if (deciding_ == nullptr || !entry.settings.must_follow) return true;
  if (promoted_leaders_.contains(entry.candidate)) return true;
  for (const Term& term : std::views::reverse(history_.terms)) {
    if (term.id == entry.synced) break;
    const bool is_between = &term < deciding_ && term.candidate != deciding_->candidate;
    if (is_between && may_have_writes_of(term, entry)) return false;
  }
  return true;
}

// The position must have been read after the latest term ended. If the winner of the latest term
// was never promoted, a position read after the previous term is enough, except for the winner's
// own position.
bool Holders::has_reported(const Entry& entry) const {
  if (!entry.follower.is_detached) return false;
  for (const Term& term : std::views::reverse(history_.terms)) {
    if (term.id == entry.reading.after_term) return true;
    if (term.promoted || term.candidate == entry.candidate) return false;
  }
  return false;
}

bool Holders::may_have_more(const Entry& holder, const Entry& own) const {
  if (!has_reported(holder)) return true;
  const bool is_comparable = shares_history(holder);
  // If the replica's position cannot be read, assume that the replica has more data than `own`. But
  // a replica that has never had a position and has not synced with a recent leader is still making
  // its initial copy, so it has nothing that `own` lacks.
  if (holder.reading.is_missing) return holder.position || is_comparable;
  // The winner of a term might have accepted writes, and died before it could record its promotion.
  // If `holder` replicated that winner and is past the winner's starting position, `holder` might
  // have those writes. `own` might lack them even if its position is higher.
  for (const Term* term : unnoticed_) {
    const bool is_party = own.candidate == term->candidate || own.candidate == holder.candidate;
    if (!is_party && may_have_writes_of(*term, holder)) return true;
  }
  // The former leader has every write that it acknowledged, unless it has lost data itself.
  const bool has_all = own.candidate == deciding_->candidate && !own.has_fallen_position();
  // If the data of `holder` has diverged from the last leader's, positions cannot be compared. Then
  // look at the last term that might have acknowledged a write. If `holder` led or followed in that
  // term, count `holder` as ahead, unless `own` has all of the term's writes.
  if (is_of_other_history(*history_.last_promoted(), holder)) {
    return !has_all && (holder.synced == deciding_->id || holder.candidate == deciding_->candidate);
  }
  // A replica that has begun, but not finished, switching to the new leader may have discarded its
  // old data on purpose. Do not count that as data loss.
  const bool is_being_rebuilt = !is_comparable && !holder.upstreams.empty() &&
                                holder.upstreams.back() == deciding_->candidate;
  const bool is_ahead = holder.position > own.position && (is_comparable || !has_all);
  return holder.has_fallen_position() && !is_being_rebuilt ? !has_all : is_ahead;
}

std::vector<std::string> Holders::possibly_ahead_of(const Entry& own) const {
  std::vector<std::string> doubts;
  if (deciding_ == nullptr) return doubts;
  // A leader that used another client, such as etcdctl, reports no position, so it may be ahead.
  if (promoted_leaders_.contains("")) doubts.push_back(deciding_->leader);
  for (const auto& [candidate, record] : records_) {
    const Entry& holder = candidate == own.candidate ? own : record;
    if (includes(holder) && may_have_more(holder, own)) doubts.push_back(holder.process.label);
  }
  return doubts;
}

bool Holders::may_have_led_alone(const Term& term) const {
  const auto record = records_.find(term.candidate);
  if (record == records_.end()) return false;
  const Entry& leader = record->second;
  if (term.promoted) return has_unreplicated_writes(leader);
  // The winner of this term might have been promoted, and have died before it could record that.
  const bool was_never_promoted =
      term.why_ended() == TermEnd::withdrawn || term.why_ended() == TermEnd::promotion_failed;
  const bool has_written_nothing = has_reported(leader) && leader.position <= term.chosen_at;
  return !was_never_promoted && !has_written_nothing && commits_with_too_few(leader.notes, copies_);
}

const Entry* Holders::lone_leader_ahead_of(const Entry& own) const {
  for (const Term& term : std::views::reverse(history_.terms)) {
    if (may_have_led_alone(term)) {
      if (term.candidate == own.candidate) return own.has_fallen_position() ? &own : nullptr;
      const Entry& leader = records_.at(term.candidate);
      const bool is_final = has_reported(leader) && !leader.reading.is_missing &&
                            !leader.has_fallen_position() && term.promoted;
      if (!is_final || own.position < leader.position) return &leader;
    }
    // A candidate that led or followed in this term has all acknowledged writes of earlier terms.
    const bool took_part = term.candidate == own.candidate || term.id == own.synced;
    if (&term == deciding_ || (term.promoted && took_part)) break;
  }
  return nullptr;
}

bool Holders::is_current(const Entry* running) const {
  // A drop in the position counts even while the follow hook runs and the position is outdated. If
  // the leader failed now, the hook could not bring the lost data back.
  return running != nullptr && running->copies != 0 && !running->reading.is_missing &&
         running->position >= running->highest_position && has_comparable_position(*running);
}

bool Holders::has_successor(const Snapshot& snapshot) const {
  const Term* last = history_.last_promoted();
  if (is_copies_overruled(snapshot)) return true;
  if (last == nullptr || may_have_led_alone(*last)) return false;
  // Counts the candidates whose position would be unknown after the leader failed, starting with
  // the leader itself. If there are `copies_` of them, they alone might have an acknowledged write.
  std::int64_t silent = 1;
  bool has_candidate = false;
  for (const auto& [candidate, record] : records_) {
    if (candidate == last->candidate || !includes(record)) continue;
    const Entry* running = snapshot.entry_of(candidate);
    if (is_current(running)) {
      has_candidate = has_candidate || can_lead(snapshot, *running, When::if_forced);
    } else if (running == nullptr || running->copies == 0 || shares_history(record)) {
      ++silent;
    }
  }
  return has_candidate && silent < copies_;
}

std::int64_t Holders::count_replacements(const Snapshot& snapshot, const Entry& absent) const {
  // If `absent` has missed recent terms, its data may have diverged, so its position is ignored.
  const bool is_comparable = shares_history(absent);
  return std::ranges::count_if(records_, [&](const auto& record) {
    const Entry* running = snapshot.entry_of(record.first);
    return is_current(running) &&
           (!is_comparable || likely_position(history_, *running) >= absent.position);
  });
}

Result<Limits> stricter_limits(const History& history, const Entry* leader, const Entry& own,
                               const Heir& heir) {
  Limits limits = heir.given.value_or(Limits{});
  if (leader == nullptr) return limits;
  const bool has_led = leader->candidate == own.candidate;
  const bool is_vacant = history.last_promoted()->has_ended();
  if (has_led && !is_vacant) return limits;
  if (leader->copies != 0 && heir.can_detach && own.settings.rank_changes) {
    // A smaller --copies is stricter, because fewer servers may then be ahead of the next leader.
    if (limits.copies == 0 || leader->copies < limits.copies) limits.copies = leader->copies;
    limits.max_lag = limits.max_lag.value_or(kAnyLag);
  } else if (leader->copies != 0 && !has_led && !own.settings.never_leads) {
    return lack_of_hooks(*leader);
  }
  // Adopt a stricter --max-lag only in a failover, so that `status` can show the differing flags.
  const bool is_stricter = leader->max_lag.value_or(kAnyLag) < limits.max_lag.value_or(kAnyLag);
  if (is_vacant && is_stricter && own.settings.rank_changes) limits.max_lag = leader->max_lag;
  return limits;
}

Result<const Entry*> source_of_limits(const Snapshot& snapshot, const Entry* leader,
                                      const Entry& own, const Heir& heir) {
  const bool can_count = heir.can_detach && own.settings.rank_changes;
  if (leader != nullptr && leader->copies != 0 && !can_count && !own.settings.never_leads) {
    return lack_of_hooks(*leader);
  }
  if (leader != nullptr && (leader->max_lag || leader->settings.is_asynchronous)) {
    return (leader->copies != 0 ? can_count : own.settings.rank_changes) ? leader : nullptr;
  }
  // The leader reports only one copy, so the default of --copies 2 would block failovers. A single
  // host is exempt, because it never fails over.
  if (leader != nullptr && heir.has_default && leader->notes.copies == 1 &&
      (leader->candidate != own.candidate || snapshot.records.size() > 1)) {
    return Error{Errc::refused,
                 printable(leader->process.label) + " replicates asynchronously, so a failover " +
                     "can lose writes; accept that with --max-lag N or --copies 1, or make its " +
                     "writes wait for a replica and give --copies 2"};
  }
  // The user may have forgotten --copies on the first leader, so check the other candidates too.
  for (const Entry* other : snapshot.running()) {
    if (can_count && other->copies > own.copies) return other;
  }
  return nullptr;
}

bool is_copies_overruled(const Snapshot& snapshot) {
  if (snapshot.history.pause) return false;
  const auto overrules = [&](const Entry& entry) {
    return entry.copies == 0 && can_lead(snapshot, entry, When::now);
  };
  return std::ranges::any_of(snapshot.ineligible, overrules) ||
         std::ranges::any_of(snapshot.queue, [&](const Place& place) {
           return &place != snapshot.acting_leader() && place.entry && overrules(*place.entry);
         });
}

Entry with_copies_in_force(const Snapshot* snapshot, Entry own) {
  const bool is_vacant = snapshot != nullptr && snapshot->acting_leader() == nullptr;
  if (own.copies == 0 || !is_vacant || !is_copies_overruled(*snapshot)) return own;
  own.copies = 0;
  if (own.max_lag == kAnyLag) own.max_lag.reset();
  return own;
}

}  // namespace conclave::election
