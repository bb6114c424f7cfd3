#include "conclave/failover/candidate/candidate_history.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "conclave/failover/rules/data_loss.h"

namespace conclave::election {
namespace {

// A follower waits this long before it writes Keys::history, to avoid conflicts with the leader.
constexpr Duration kFollowersWriteAfter = std::chrono::milliseconds(500);
// These limits keep a transaction below the 128 operations that a store allows by default.
constexpr std::size_t kRecordsMax = 50;
constexpr std::size_t kOperationsMax = 100;

}  // namespace

void CandidateHistory::update(session::Moment moment) {
  if (demotion_ != Demotion::done || demoted_ms_ == 0) {
    demoted_ms_ = demotion_ == Demotion::done ? moment.wall_clock_ms : 0;
  }
  const Snapshot* snapshot = context_.reader.snapshot();
  if (snapshot == nullptr || (version_ == snapshot->version() && !has_changed_)) return;
  version_ = snapshot->version();
  has_changed_ = false;
  History view = snapshot->history;
  went_back_ = context_.config.is_remembered && view.merge(view_);
  if (const Rank& max_lag = context_.config.max_lag) {
    find_disputes(view, snapshot->history, context_.config.copies != 0 ? 0 : *max_lag);
  }
  // A short earlier term may be stored late, after the current term has begun. Move the current
  // term to the end of the history, to restore the order. With max_lag, do so only if the current
  // leader is already promoted. An unpromoted leader must campaign again, because it was elected
  // without knowing about the earlier term.
  const Term* head = snapshot->queue.empty() ? nullptr : view.find(snapshot->queue.front().term());
  const bool is_head_latest = head != nullptr && !head->has_ended() &&
                              snapshot->history.find(head->id) == nullptr &&
                              (head->promoted || !context_.config.max_lag);
  if (is_head_latest) view.make_latest(*head);
  std::map<std::string, Entry> records = snapshot->records;
  if (went_back_) {
    for (auto& [candidate, record] : records_) records[candidate] = std::move(record);
    if (const Term* term = view.paused_term();
        view.pause && term != nullptr && !term->has_ended()) {
      const Place* kept = snapshot->find(view.pause->key);
      if (kept == nullptr || kept->kv.lease != view.pause->lease) view.pause->lease = 0;
    }
  }
  records_ = std::move(records);
  view_ = snapshot->observe(std::move(view), moment.wall_clock_ms);
  add_reported_position();
  inherit_term(moment.wall_clock_ms);
  if (Term* own = view_.find(own_term_)) {
    // Do not overwrite a specific reason for the term's end with "lost". Other candidates would
    // write the specific reason back, and the writes would alternate for ever.
    const bool is_vague = term_end_ == TermEnd::none || term_end_ == TermEnd::lost;
    if (!is_inherited_ && (!is_vague || !own->has_ended())) own->set_why_ended(term_end_);
    if (own->has_ended() && demotion_ == Demotion::done && !is_term_of_clone(*snapshot)) {
      own->demoted = true;
      // After an outage we notice the end of a term late, so record the demotion's time if earlier.
      own->ended_ms = std::min(own->ended_ms, std::max(demoted_ms_, own->began_ms));
    }
    // If the history shows that an earlier process has finished the demotion, do not repeat it.
    if (own->demoted && is_inherited_) waive_demotion();
  }
  view_.trim();
  is_stored_ = view_.is_stored_as(snapshot->history);
  if (is_stored_) differs_since_.reset();
}

void CandidateHistory::on_leader_position(TermId term, std::int64_t position) {
  if (std::exchange(reported_term_, term) != term) reported_position_.reset();
  reported_position_ = std::max(reported_position_, Rank(position));
  has_changed_ = true;
}

void CandidateHistory::add_reported_position() {
  // Once an operator pauses failover, forget the position that the leader sent over UDP. The
  // service might renumber its positions during the pause, and the old one would look too high.
  if (view_.pause) reported_term_ = 0;
  auto term = std::ranges::find(view_.terms, reported_term_, &Term::id);
  for (; term != view_.terms.end() && term->has_ended(); ++term) {
    term->position = std::max(term->position, reported_position_);
    if (term->why_ended() != TermEnd::re_elected) break;
  }
}

// Whether the term that seemed to be our previous process's was really led from a clone of this
// host. A clone has the same candidate id, but listens on a different failsafe address.
bool CandidateHistory::is_term_of_clone(const Snapshot& snapshot) const {
  const std::optional<Roster>& roster = snapshot.roster;
  const std::optional<FailsafeConfig>& failsafe = context_.config.failsafe;
  return is_inherited_ && failsafe && roster && roster->leader.candidate == context_.candidate &&
         roster->leader.address != failsafe->address;
}

void CandidateHistory::on_session_changed() {
  version_.reset();
  request_ = 0;
  if (rewrite_ == Rewrite::sent) rewrite_ = Rewrite::due;
}

void CandidateHistory::note_unreplicated_writes(bool has_some, bool is_entry_stored) {
  if (!has_some) {
    rewrite_ = Rewrite::not_needed;
  } else if (is_entry_stored && rewrite_ == Rewrite::not_needed) {
    rewrite_ = Rewrite::due;
  }
}

void CandidateHistory::inherit_term(std::int64_t now_ms) {
  const bool is_first_read = !first_read_ms_;
  if (is_first_read) first_read_ms_ = now_ms;
  if (!context_.config.is_remembered || (own_term_ != 0 && !is_inherited_)) return;
  const Term* last = view_.last_of(context_.candidate);
  if (last == nullptr || last->demoted || last->id == own_term_) return;
  if (!is_first_read) {
    // After a wipe, other candidates write the history back, so an old term may appear late. The
    // term belongs to an earlier process of ours only if it began before our first read.
    if (last->began_ms >= first_read_ms_) return;
    demotion_ = Demotion::not_owed;
  }
  own_term_ = last->id;
  is_inherited_ = true;
  if (demotion_ != Demotion::done) demotion_ = Demotion::owed;
}

void CandidateHistory::begin_term(session::Moment moment, const std::string& key, Fence fence,
                                  Rank position, bool is_forced) {
  const CandidateConfig& config = context_.config;
  if (!config.is_remembered) return;
  const TermId id = term_id(key, fence);
  if (id == own_term_ && !is_inherited_ && demotion_ == Demotion::not_owed) return;
  own_term_ = id;
  term_end_ = TermEnd::none;
  is_inherited_ = false;
  demotion_ = Demotion::not_owed;
  has_changed_ = true;
  if (view_.find(id) != nullptr) return;
  Term& term = view_.terms.emplace_back();
  term.id = id;
  term.candidate = context_.candidate;
  term.leader = config.value.substr(0, kLabelBytesMax);
  term.host = config.process.host;
  term.fence = fence;
  term.began_ms = moment.wall_clock_ms;
  term.position = position;
  if (!is_forced) term.chosen_at = position;
}

void CandidateHistory::on_promoted() {
  if (Term* own = view_.find(own_term_)) own->promoted = has_changed_ = true;
}

void CandidateHistory::on_re_elected() {
  if (Term* own = view_.find(own_term_)) own->set_why_ended(TermEnd::re_elected);
}

void CandidateHistory::on_stopping(TermEnd end) {
  if (own_term_ == 0 || term_end_ != TermEnd::none) return;
  term_end_ = end;
  has_changed_ = true;
}

void CandidateHistory::on_demoted() {
  demotion_ = Demotion::done;
  has_changed_ = true;
}

void CandidateHistory::waive_demotion() {
  if (owes_demotion()) demotion_ = Demotion::not_owed;
}

bool CandidateHistory::is_demoted() const {
  const Term* own = view_.find(own_term_);
  return own == nullptr || own->demoted || demotion_ == Demotion::done;
}

bool CandidateHistory::has_unrecorded_demotion() const {
  const Term* own = view_.find(own_term_);
  return own != nullptr && demotion_ == Demotion::done && (!own->demoted || !is_stored());
}

void CandidateHistory::write_if_due(Instant now) {
  const Snapshot* snapshot = context_.reader.snapshot();
  if (!context_.config.is_remembered || snapshot == nullptr || version_ != snapshot->version())
    return;
  const bool rewrites = rewrite_ == Rewrite::due;
  if ((is_stored_ && !rewrites) || request_ != 0) return;
  if (!differs_since_) differs_since_ = now;
  const auto recent = view_.terms.end() - std::min<std::ptrdiff_t>(2, std::ssize(view_.terms));
  const bool is_own = std::ranges::count(recent, view_.terms.end(), own_term_, &Term::id) != 0;
  if (!is_own && !went_back_ && !rewrites &&
      !context_.is_due_else_wake(now, differs_since_.value() + kFollowersWriteAfter))
    return;
  // If our last write has left the history key unchanged, back off before writing again.
  if (snapshot->history_revision == written_over_ && !context_.is_due_else_wake(now, retry_at_))
    return;
  written_over_ = snapshot->history_revision;
  Txn txn;
  txn.compares = {modified_at(context_.keys.history, written_over_)};
  txn.success.emplace_back(view_.put(context_.keys.history));
  went_back_ ? add_repairs(now, *snapshot, txn) : add_pruning(*snapshot, txn);
  request_ = context_.send(now, std::move(txn));
  if (rewrites) rewrite_ = Rewrite::sent;
}

void CandidateHistory::add_repairs(Instant now, const Snapshot& snapshot, Txn& txn) {
  // A backup taken while failover was paused brings back the old leader's key on a ten-year lease.
  // Delete that key, or it would block the election.
  const std::optional<Pause>& restored = snapshot.history.pause;
  if (restored && restored->lease != 0 && (!view_.pause || view_.pause->lease != restored->lease)) {
    txn.success.emplace_back(Delete{.key = restored->key});
    context_.revoke(now, restored->lease);
  }
  for (const auto& [candidate, record] : records_) {
    if (txn.success.size() == kOperationsMax) break;
    // Write back each candidate's status if the store has lost it or has an older version. Include
    // candidates that seem to be running, because a restored backup can show dead ones as alive.
    const auto stored = snapshot.records.find(candidate);
    const bool is_as_new =
        stored != snapshot.records.end() && stored->second.seen == record.seen &&
        (stored->second.alone.has_unreplicated_writes || !record.alone.has_unreplicated_writes);
    if (is_as_new) continue;
    txn.success.emplace_back(
        Put{.key = context_.keys.records + candidate, .value = record.encode()});
  }
}

// Deletes the stored status of each candidate that stopped before the oldest term in the history.
// If more than kRecordsMax candidates are stopped, the oldest statuses are deleted too. The last
// leader's status is always kept.
void CandidateHistory::add_pruning(const Snapshot& snapshot, Txn& txn) const {
  const Term* last = view_.last_promoted();
  std::vector<const Entry*> absent;
  for (const auto& [candidate, record] : records_) {
    const bool is_last_leader = last != nullptr && last->candidate == candidate;
    if (!is_last_leader && snapshot.entry_of(candidate) == nullptr) absent.push_back(&record);
  }
  std::ranges::sort(absent, std::ranges::greater(), &Entry::revision);
  for (std::size_t i = 0; i < absent.size() && txn.success.size() < kOperationsMax; ++i) {
    // With --copies, a stopped candidate's service might still acknowledge writes. So its status is
    // not deleted merely for being old. An operator can delete the status with --forget.
    const bool is_old = view_.terms.size() >= History::kTermsMax &&
                        view_.find(absent[i]->seen) == nullptr && absent[i]->copies == 0;
    const bool is_surplus = i >= kRecordsMax;
    if (is_old || is_surplus) txn.success.emplace_back(Delete{.key = absent[i]->key});
  }
}

void CandidateHistory::on_txn(Instant now, std::uint64_t request,
                              const Result<TxnResult>& response) {
  if (request != request_) return;
  request_ = 0;
  if (rewrite_ == Rewrite::sent) {
    rewrite_ = response && response->succeeded ? Rewrite::done : Rewrite::due;
  }
  if (response) backoff_.reset();
  retry_at_ = now + (response ? kPauseAfterRefusal : backoff_.next());
  if (response || machine::is_transient(response.error().code)) return;
  // Warn about a full store only if max_lag is set, because only then does a promotion have to wait
  // until the history is written.
  if (context_.config.max_lag || !machine::is_store_full(response.error())) {
    context_.warn(response.error());
  }
}

}  // namespace conclave::election
