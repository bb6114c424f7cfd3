#include "conclave/failover/candidate/candidate_position.h"

#include <algorithm>
#include <utility>

#include "conclave/failover/rules/data_loss.h"
#include "conclave/failover/rules/eligibility.h"
#include "conclave/failover/rules/histories.h"
#include "conclave/failover/rules/holders.h"
#include "conclave/failover/rules/succession.h"
#include "conclave/failover/rules/verdict.h"

namespace conclave::election {

CandidatePosition::CandidatePosition(CandidateContext& context, const CandidateHistory& history,
                                     const CandidateRole& role)
    : context_(context), history_(history), role_(role) {
  const CandidateConfig& config = context.config;
  facts_.candidate = context.candidate;
  facts_.settings.must_follow = config.has_follow_hook();
  facts_.settings.may_pause = config.service.may_pause;
  facts_.settings.never_leads = config.never_leads;
  take_limits();
  facts_.supports.pacing = config.rank_changes;
  facts_.runs_on = config.runs_on;
  facts_.reading.is_missing = config.rank_changes || !config.rank;
  if (!facts_.reading.is_missing) facts_.position = config.rank;
}

void CandidatePosition::take_limits() {
  facts_.max_lag = context_.config.max_lag;
  facts_.copies = context_.config.copies;
  facts_.settings.is_asynchronous = context_.config.is_asynchronous;
  if (facts_.copies == 0) facts_.upstreams.clear();
  if (facts_.copies != 0 && facts_.upstreams.empty()) facts_.upstreams.emplace_back(kAnyUpstream);
}

const Term* CandidatePosition::last_term_if_own() const {
  const Term* last = history_.view().last_promoted();
  return last != nullptr && last->candidate == context_.candidate ? last : nullptr;
}

void CandidatePosition::convert_old_numbering(Rank& position, Provenance& provenance) {
  if (!position) return;
  const Term* own = last_term_if_own();
  const bool converts = own != nullptr && !is_just_promoted_ &&
                        has_old_numbering(*own, facts_, position, provenance.history);
  latest_ = {position, provenance.history, converts};
  if (!converts) return;
  // The service may have accepted more writes in this term, but we cannot tell how many.
  const Renumbering& renumbering = renumbering_of(*own, facts_);
  latest_.history = renumbering.old_history;
  position = renumbering.first_position;
  provenance.history = history_of(*own, facts_);
  provenance.former_histories.clear();
}

void CandidatePosition::on_position(Instant now, Rank position, std::uint64_t serial,
                                    Provenance provenance) {
  lag_.on_reading(now, facts_, position, provenance.replay_lag);
  if (position && !facts_.reading.is_missing && position != facts_.position) has_moved_ = true;
  if (position && position != facts_.position && facts_.led.position && !queries_.is_outdated() &&
      role_.state() == CandidateRole::State::leading) {
    const Trend after_fall = trend_ >= Trend::has_fallen ? Trend::erratic : Trend::has_fallen;
    trend_ = std::max(trend_, position < facts_.position ? after_fall : Trend::grows);
  }
  facts_.reading.is_missing = !position;
  if (position) {
    facts_.position = position;
    if (provenance.history != facts_.provenance.history &&
        std::ranges::count(provenance.former_histories, facts_.provenance.history) == 0) {
      facts_.followed_history.clear();
    }
    facts_.provenance = std::move(provenance);
  }
  if (has_loaded_) note_highest();
  queries_.on_answer(now, serial);
  if (queries_.is_outdated()) return;
  if (position && !is_just_promoted_) before_promotion_ = latest_;
  if (std::exchange(has_just_followed_, false) && position) {
    note_followed_history(history_.view().last_promoted());
  }
}

// If the follow hook has succeeded and the service's history id has changed, the service now has
// the leader's history. This is true even if the leader has not reported the new id yet.
void CandidatePosition::note_followed_history(const Term* last) {
  if (last == nullptr || last->id != facts_.synced || history_before_following_.empty()) return;
  if (facts_.provenance.history != history_before_following_ && is_of_other_history(*last, facts_))
    facts_.followed_history = last->new_history;
}

void CandidatePosition::on_following(TermId term, bool succeeded) {
  has_follow_failed_ = !succeeded;
  has_just_followed_ = succeeded;
  if (succeeded) {
    facts_.synced = term;
    facts_.led.final_term = 0;
    highest_.reset();
    if (!facts_.upstreams.empty()) facts_.upstreams = {facts_.upstreams.back()};
  } else if (facts_.synced != term) {
    facts_.failed = term;
  }
}

void CandidatePosition::on_promoted() {
  is_just_promoted_ = true;
  position_at_promotion_ = facts_.position;
  facts_.followed_history.clear();
  facts_.led.final_term = 0;
  highest_.reset();
  if (facts_.copies != 0) facts_.upstreams = {context_.candidate};
}

// With --copies, an election must know which services might have the last leader's writes. So each
// candidate publishes a list of the leaders that its service might be replicating. The service is
// told to follow a new leader only once a snapshot shows that leader both in office and on the
// list. Earlier leaders stay on the list until the --on-follower hook has succeeded.
bool CandidatePosition::record_upstream(const Snapshot& snapshot, const Place& leader) {
  if (facts_.copies == 0) return true;
  const Term* term = history_.view().find(leader.term());
  const bool is_known = term != nullptr && !term->candidate.empty();
  const std::string upstream = is_known ? term->candidate : std::string(kAnyUpstream);
  std::erase(facts_.upstreams, upstream);
  facts_.upstreams.push_back(upstream);
  const auto record = snapshot.records.find(context_.candidate);
  // If we already follow this leader, continue even if somebody has deleted our stored status.
  const std::optional<Order>& order = role_.following().order();
  return (order && order->key == leader.kv.key) ||
         (record != snapshot.records.end() && !record->second.follower.is_detached &&
          std::ranges::count(record->second.upstreams, upstream) != 0);
}

Entry CandidatePosition::entry() const {
  if (!context_.config.is_remembered) return role_.entry();
  Entry entry = role_.entry(facts_);
  entry.reading.is_outdated = queries_.is_outdated();
  if (!entry.reading.is_outdated) entry.reading.after_term = queries_.read_after();
  lag_.add_to(entry);
  if (entry.settings.must_follow && role_.following().is_busy()) {
    entry.follower.hook =
        has_follow_failed_ ? Entry::FollowHook::retrying : Entry::FollowHook::running;
  }
  if (entry.reading.is_outdated || entry.position < highest_) entry.highest_position = highest_;
  // A demoted leader replicates nobody, so it need not be told to stop replicating.
  const bool is_demoted = has_no_upstream() && role_.state() == CandidateRole::State::idle &&
                          role_.reason() != Reason::demotion_fails && !history_.owes_demotion();
  entry.follower.is_detached =
      history_.view().vacant_after() != 0 &&
      (is_demoted || role_.following().link() == Following::Link::detached);
  return entry;
}

void CandidatePosition::advance(Instant now, const Placement& placement) {
  const Snapshot* snapshot = context_.reader.snapshot();
  if (context_.config.is_remembered && history_.is_current() && snapshot != nullptr) {
    note_terms();
    note_highest();
    const History& view = history_.view();
    const Signal* request = snapshot->pending_request();
    const bool is_successor = request != nullptr && !placement.queue_key.empty() &&
                              request->to == placement.queue_key && view.vacant_after() == 0;
    const Entry* leader = is_successor ? snapshot->holder_of(request->key) : nullptr;
    note_need_for_position(now, *snapshot, placement,
                           leader != nullptr && leader->awaits_successor);
    const Entry own = entry();
    queries_.note_staleness(now, view.vacant_after() != 0 && !has_fresh_position(view, own));
    lag_.advance(now, *snapshot, own, placement, is_successor ? snapshot->request_revision : 0);
  }
  queries_.ask_after_hook(now);
}

void CandidatePosition::load(const Entry& record) {
  facts_.synced = record.synced;
  facts_.failed = record.failed;
  facts_.led = record.led;
  if (!facts_.position) {
    facts_.position = record.position;
    facts_.provenance = record.provenance;
  }
  if (facts_.provenance.history == record.provenance.history)
    facts_.followed_history = record.followed_history;
  // A position that was read before we knew the terms may need converting, so read it again.
  const Term* own = last_term_if_own();
  if (own != nullptr && has_old_numbering(*own, facts_, facts_.position, facts_.provenance.history))
    queries_.on_hook_ended();
  highest_ = record.highest_position || record.reading.is_outdated ? record.highest_position
                                                                   : record.position;
  if (facts_.copies != 0 && !record.upstreams.empty()) facts_.upstreams = record.upstreams;
}

// Whether a drop in the position means data loss. With max_lag, it always does. Otherwise it does
// after one drop in our term, or while failover is paused. After two drops it never does, because
// the number is then probably not a replication offset.
bool CandidatePosition::is_monotonic() const {
  if (!context_.config.rank_changes) return false;
  const bool may_have_lost = history_.view().pause || trend_ == Trend::has_fallen;
  return context_.config.max_lag || (may_have_lost && trend_ != Trend::erratic);
}

void CandidatePosition::note_highest() {
  if (!is_monotonic()) highest_.reset();
  if (context_.config.rank_changes) highest_ = std::max(highest_, position());
}

void CandidatePosition::note_terms() {
  const History& view = history_.view();
  const auto record = history_.records().find(context_.candidate);
  if (!std::exchange(has_loaded_, true) && record != history_.records().end()) load(record->second);
  const Term* last = view.last_promoted();
  // Take the leader that we last followed from our stored status. Repeat this on every call,
  // because other candidates may write our status back to a wiped store after our first read.
  if (last != nullptr && record != history_.records().end() && record->second.synced == last->id) {
    facts_.synced = last->id;
  }
  if (last == nullptr) facts_.synced = kBeforeAnyTerm;
  if (last != nullptr) facts_.seen = last->id;
  if (last != nullptr && (std::exchange(leaders_history_, last->new_history) != last->new_history ||
                          history_before_following_.empty())) {
    history_before_following_ = facts_.provenance.history;
  }

  // The rest of this function tracks the position that this candidate reached as leader. It is
  // stored separately from the current position, which decreases if the service loses data.
  const bool has_max_lag = context_.config.max_lag.has_value();
  const Term* own = view.find(history_.own_term());
  if (own == nullptr || own->has_ended()) {
    own = has_max_lag ? last_term_if_own() : nullptr;
  }
  if (own == nullptr || own->id != facts_.led.term) trend_ = Trend::constant;
  if (own == nullptr) return;
  if (facts_.led.term != own->id) {
    // After a failed promotion, `own` is our previous term, so restore that term's position data.
    const bool is_renumbered = !own->new_history.empty();
    facts_.led = {.term = own->id,
                  .position = is_renumbered ? own->position : Rank(),
                  .is_renumbered = is_renumbered,
                  .history = own->new_history,
                  .final_term = facts_.led.final_term,
                  .renumbering = own->renumbering};
  }
  if (!facts_.reading.is_missing && role_.entry().settings.rank_changes && own->promoted)
    note_led_position(*own);
}

// A promotion, also on --resume, may restart the numbering of positions. So if the first reading
// after a promotion is lower than before, count on from that reading. A drop below the position at
// which we were elected could also be data loss. Such a drop is therefore accepted only if the
// service reports an id for its replication history.
void CandidatePosition::note_renumbering(const Term& own, bool names_history) {
  const Rank before = std::max(facts_.led.position, names_history ? own.position : Rank());
  // convert_old_numbering() hides the drop in the position, so a conversion counts as a drop.
  const bool counts_anew = facts_.position < before || before_promotion_.is_converted;
  if (!counts_anew) return;
  facts_.led = {.term = own.id,
                .position = facts_.position,
                .is_renumbered = true,
                .final_term = facts_.led.final_term,
                .renumbering = {.first_position = facts_.position}};
  if (names_history && before_promotion_.history != facts_.provenance.history) {
    facts_.led.renumbering.old_history = before_promotion_.history;
    facts_.led.renumbering.old_position = before_promotion_.position;
  }
}

void CandidatePosition::note_led_position(const Term& own) {
  const bool leads = role_.state() == CandidateRole::State::leading;
  // A promotion may discard data, so a leader ignores a position that was read before its promotion
  // finished.
  if (queries_.is_outdated() && leads) return;
  const std::string& name = facts_.provenance.history;
  if (std::exchange(is_just_promoted_, false)) {
    const bool names_history = leads && !name.empty();
    note_renumbering(own, names_history);
    if (names_history) position_at_promotion_ = facts_.position;
  }
  // A new history id belongs to this term's history if the service reports that it does, or if the
  // id changes during the term without a drop in the position.
  const bool is_known = !facts_.led.history.empty() && !is_of_other_history(own, facts_);
  if (facts_.led.is_renumbered && !name.empty() &&
      (is_known || (leads && facts_.position >= facts_.led.position))) {
    rename_history(facts_.led, name);
  }
  if (!is_of_other_history(own, facts_)) {
    facts_.led.position =
        context_.config.max_lag ? std::max(facts_.led.position, facts_.position) : facts_.position;
  }
  const bool is_final =
      history_.has_demoted_own_term() && is_read_after_own_term() && !queries_.is_outdated();
  if (is_final && facts_.copies != 0) facts_.led.final_term = own.id;
}

void CandidatePosition::note_need_for_position(Instant now, const Snapshot& snapshot,
                                               const Placement& placement, bool is_awaited) {
  const History& view = history_.view();
  const bool resumes = view.pause && view.pause->resuming && view.paused_term() != nullptr &&
                       view.paused_term()->id == history_.own_term();
  TermId ended = placement.catches_up || resumes ? history_.own_term() : view.vacant_after();
  // A leader's position is final only after its demotion.
  if (!role_.has_stopped()) ended = 0;
  if (queries_.need_reading_after(ended)) {
    best_follower_ = resumes ? best_follower_in(snapshot) : std::nullopt;
  }
  queries_.ask_after_term(now, is_awaited, placement.catches_up && facts_.reading.is_missing);
}

Rank CandidatePosition::best_follower_in(const Snapshot& snapshot) const {
  Rank best;
  for (const auto& [candidate, record] : snapshot.records) {
    const Entry* entry = snapshot.entry_of(candidate);
    if (candidate != context_.candidate && entry != nullptr &&
        can_lead(snapshot, *entry, When::after_pause) && is_in_sync(history_.view(), *entry)) {
      best = std::max(best, entry->current_rank());
    }
  }
  return best;
}

Rank CandidatePosition::final_position() const {
  return is_read_after_own_term() && position() ? facts_.led.position : std::nullopt;
}

bool CandidatePosition::is_behind() const {
  return exceeds_max_lag(history_.view(), facts_.position, context_.config.max_lag);
}

bool CandidatePosition::is_restored() const {
  return !facts_.reading.is_missing &&
         is_only_writer(history_.records(), history_.view(), facts_) && lacks_data();
}

bool CandidatePosition::lacks_data() const {
  if (is_behind()) return true;
  if (!final_position() || !is_monotonic()) return false;
  return paused_leader_lacks_data(history_.view(), history_.records(),
                                  {.entry = entry(),
                                   .position = position(),
                                   .best_follower = best_follower_,
                                   .has_max_lag = context_.config.max_lag.has_value(),
                                   .position_moves = trend_ != Trend::constant});
}

}  // namespace conclave::election
