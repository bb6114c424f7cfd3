#include "conclave/election/failover/rules/holders.h"

#include <algorithm>
#include <ranges>

#include "conclave/base/check.h"
#include "conclave/election/failover/planted_bugs.h"
#include "conclave/election/failover/rules/succession.h"

namespace conclave::election {
namespace {

// Whether the candidate is one of `leaders`, or its service may have replicated one of them.
bool is_holder_of(const std::set<std::string>& leaders, const Entry& entry) {
  // A candidate without the flag, or of an earlier release, records no upstream.
  if (leaders.contains(entry.candidate) || entry.upstreams.empty()) return true;
  return std::ranges::any_of(entry.upstreams, [&](const std::string& upstream) {
    return upstream == kAnyUpstream || leaders.contains(upstream);
  });
}

}  // namespace

Holders::Holders(const Memory& memory, const std::map<std::string, Entry>& records,
                 std::int64_t copies)
    : memory_(memory), records_(records), copies_(copies) {
  CONCLAVE_CHECK(copies > 0, "holders are counted only for a candidate that knows the copies");
  std::set<TermId> terms;  // this one and the later ones
  for (const Term& term : std::views::reverse(memory.terms)) {
    terms.insert(term.id);
    if (!term.promoted) {
      if (CONCLAVE_PLANTED(ignores_unnoticed_promotion)) continue;
      leaders_.insert(term.candidate);
      if (count_holders_of({term.candidate}, {}) >= copies) unnoticed_.push_back(&term);
      continue;
    }
    deciding_ = &term;
    leaders_.insert(term.candidate);
    promoted_leaders_.insert(term.candidate);
    terms_of_history_.insert(term.id);
    // An operator who has forced a leader has given up whatever that leader lacked.
    const bool was_forced = !term.chosen_at;
    const bool may_have_acknowledged =
        term.had_more_holders || count_holders_of(promoted_leaders_, terms) >= copies;
    if (CONCLAVE_PLANTED(last_term_always_decides)) break;
    // No position of an earlier term can be compared with those of a new history.
    if (was_forced || may_have_acknowledged || !term.new_history.empty()) break;
  }
  if (deciding_ != nullptr) add_earlier_terms_of_same_leader();
}

// A replica goes on replicating a leader that is elected again, even while its candidate is not
// running. Their histories stay the same, unless that leader has lost data in between.
void Holders::add_earlier_terms_of_same_leader() {
  const Term* later = deciding_;
  for (const Term& term : std::views::reverse(memory_.terms)) {
    if (&term >= deciding_ || !term.promoted) continue;
    if (term.candidate != later->candidate || !later->chosen_at) return;
    if (later->chosen_at < term.position || !later->new_history.empty()) return;
    terms_of_history_.insert(term.id);
    later = &term;
  }
}

// A candidate that has followed one of `terms` counts too. It may have dropped that upstream since,
// in a term whose promotion is not recorded.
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
  if (deciding_ != nullptr && is_of_other_history(*memory_.last_promoted(), entry)) return false;
  return deciding_ == nullptr || !entry.must_follow || terms_of_history_.contains(entry.synced) ||
         promoted_leaders_.contains(entry.candidate);
}

// A report stays true until the service follows a leader or is promoted.
bool Holders::has_reported(const Entry& entry) const {
  if (!entry.is_detached) return false;
  for (const Term& term : std::views::reverse(memory_.terms)) {
    if (term.id == entry.read_after) return true;
    if (term.promoted || term.candidate == entry.candidate) return false;
  }
  return false;
}

bool Holders::may_have_more(const Entry& holder, const Entry& own) const {
  if (!has_reported(holder)) return true;
  const bool is_comparable = shares_history(holder);
  // A candidate that has never had a position is still making its first copy.
  if (holder.is_unread) return holder.position || is_comparable;
  // What was written in an unnoticed term is another history, whatever this candidate's position.
  for (const Term* term : unnoticed_) {
    const bool is_party = own.candidate == term->candidate || own.candidate == holder.candidate;
    if (!is_party && is_holder_of({term->candidate}, holder) && holder.position > term->chosen_at) {
      return true;
    }
  }
  // The leader has had every write that it acknowledged, whatever has become of the other copies.
  const bool has_all = own.candidate == deciding_->candidate && !own.has_lost_data();
  // A holder of another history has acknowledged nothing in this one, unless it has gone back.
  if (is_of_other_history(*memory_.last_promoted(), holder)) {
    return !has_all && (holder.synced == deciding_->id || holder.candidate == deciding_->candidate);
  }
  // A follow hook may discard what the service had from earlier terms.
  const bool is_being_rebuilt = !is_comparable && !holder.upstreams.empty() &&
                                holder.upstreams.back() == deciding_->candidate;
  const bool is_ahead = holder.position > own.position && (is_comparable || !has_all);
  if (CONCLAVE_PLANTED(counts_lost_copy)) return is_ahead;
  return holder.has_lost_data() && !is_being_rebuilt ? !has_all : is_ahead;
}

std::vector<std::string> Holders::doubts_about(const Entry& own) const {
  std::vector<std::string> doubts;
  if (deciding_ == nullptr) return doubts;
  // A foreign leader has no record, and never reports.
  if (promoted_leaders_.contains("")) doubts.push_back(deciding_->leader);
  for (const auto& [candidate, record] : records_) {
    const Entry& holder = candidate == own.candidate ? own : record;
    if (includes(holder) && may_have_more(holder, own)) doubts.push_back(holder.process.label);
  }
  return doubts;
}

bool Holders::is_current(const Entry* running) const {
  return running != nullptr && running->copies != 0 && !running->is_unread &&
         !running->has_lost_data() && shares_history(*running);
}

bool Holders::has_successor(const Snapshot& snapshot) const {
  const Term* last = memory_.last_promoted();
  if (last == nullptr) return false;
  std::int64_t silent = 1;  // the leader
  bool can_lead = false;
  for (const auto& [candidate, record] : records_) {
    if (candidate == last->candidate || !includes(record)) continue;
    const Entry* running = snapshot.entry_of(candidate);
    if (is_current(running)) {
      can_lead = can_lead || running->is_fit();
    } else if (running == nullptr || running->copies == 0 || shares_history(record)) {
      ++silent;
    }
  }
  return can_lead && silent < copies_;
}

std::int64_t Holders::count_replacements(const Snapshot& snapshot, const Entry& absent) const {
  // Otherwise its position may be that of an abandoned history.
  const bool is_comparable = shares_history(absent);
  return std::ranges::count_if(records_, [&](const auto& record) {
    const Entry* running = snapshot.entry_of(record.first);
    return is_current(running) &&
           (!is_comparable || likely_position(memory_, *running) >= absent.position);
  });
}

}  // namespace conclave::election
