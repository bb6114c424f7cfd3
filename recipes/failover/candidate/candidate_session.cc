#include "conclave/failover/candidate/candidate_session.h"

#include <chrono>
#include <utility>

#include "conclave/session/session_machine.h"
#include "conclave/store/expected_refusal.h"

namespace conclave::election {

void CandidateSession::open_if_due(Instant now) {
  if (phase_ != Phase::closed || !context_.is_due_else_wake(now, open_at_)) return;
  phase_ = Phase::opening;
  context_.actions.emplace_back(OpenSession{});
}

void CandidateSession::on_opened(Instant now, const Result<Link>& link) {
  phase_ = link ? Phase::open : Phase::closed;
  if (link) {
    link_ = *link;
    context_.reader.want(now, SnapshotReader::Interest::none);
    if (is_foreign_) return;
    writer_.emplace(context_, context_.keys.entry(link->lease, link->id), link->lease);
  } else if (machine::is_transient(link.error().code)) {
    context_.warn({Errc::unavailable, link.error().message, link.error().reason});
    open_at_ = now + kPauseAfterLoss;
  } else {
    context_.on_refused(link.error());
    open_at_ = now + kPauseAfterRefusal;
  }
}

void CandidateSession::on_lost(Instant now, const Error& reason) {
  const bool opens_sessions = context_.config.opens_sessions();
  if (opens_sessions && is_open()) {
    lost_leases_.push_back(link_.lease);
    has_tried_revoking_ = false;
  }
  phase_ = Phase::closed;
  open_at_ = now + kPauseAfterLoss;
  writer_.reset();
  read_revision_ = 0;
  cold_start_.forget();
  // The next session may reach a different store, so discard the snapshot and the watches.
  context_.reader.want(now, SnapshotReader::Interest::none);
  const Error error{Errc::session_lost, reason.message, reason.reason};
  opens_sessions ? context_.warn(error) : context_.end(error);
}

void CandidateSession::end_former_sessions(Instant now) {
  // Revoke lost leases, since a restarted cluster would give them a full TTL and delay the
  // election.
  if (!std::exchange(has_tried_revoking_, true) || is_connected()) {
    for (const LeaseId lease : lost_leases_) context_.revoke(now, lease);
    if (is_connected()) lost_leases_.clear();
  }
  if (is_rolled_back()) {
    context_.actions.emplace_back(
        CloseSession{{Errc::session_lost, "the store has gone back, as after a restore",
                      ErrorReason::store_replaced}});
  }
}

void CandidateSession::end_sessions_of_predecessors(Instant now, const Snapshot& snapshot,
                                                    std::int64_t own_run) {
  const CandidateConfig& config = context_.config;
  if (!is_connected()) return;
  const auto is_own = [own_run](const Entry* entry) {
    return own_run != 0 && entry->failsafe.run == own_run;
  };
  std::vector<const Entry*> earlier = snapshot.running();
  // Skip processes that could have run a child command, because only the lease's expiry proves that
  // the child has ended. A process that supports --pause never runs such a command.
  std::erase_if(earlier, [&](const Entry* entry) {
    return entry->candidate != context_.candidate || entry->lease == link_.lease ||
           (!entry->settings.may_pause && !is_own(entry));
  });
  if (earlier.empty()) return cold_start_.forget();
  const bool has_roster_ended =
      config.failsafe && context_.is_due_else_wake(now, cold_start_.observe(now, snapshot));
  // When the last leader's failsafe peers turn out to have exited, revoke the leases at once.
  const bool is_news = !std::exchange(had_roster_ended_, has_roster_ended) && has_roster_ended;
  if (!has_roster_ended && !config.is_gone && std::ranges::none_of(earlier, is_own)) return;
  if (!is_news && !context_.is_due_else_wake(now, revoke_predecessor_at_)) return;
  revoke_predecessor_at_ = now + kPauseAfterRefusal;
  for (const Entry* entry : earlier) {
    const bool has_ended_with_roster = has_roster_ended &&
                                       entry->failsafe.address == config.failsafe->address &&
                                       snapshot.roster.value().lists_process(entry->peer());
    if (is_own(entry) || has_ended_with_roster ||
        (config.is_gone && config.is_gone(entry->runs_on, entry->process.pid))) {
      context_.revoke(now, entry->lease);
    }
  }
}

void CandidateSession::on_snapshot(const Snapshot& snapshot) {
  if (is_open() && snapshot.revision < std::exchange(read_revision_, snapshot.revision)) {
    on_revision_went_back();
  }
}

void CandidateSession::on_history_lost(const Error& cause) {
  invalidate();
  // If the watch failed because the store was replaced, treat the failure as a restore. Snapshots
  // alone could miss the restore, because the watch may have seen later revisions than any
  // snapshot.
  if (is_open() && cause.reason == ErrorReason::store_replaced) on_revision_went_back();
}

void CandidateSession::on_revision_went_back() {
  // The session has to be closed after a restore, unless it belongs to the caller.
  if (context_.config.opens_sessions()) phase_ = Phase::rolled_back;
  context_.end_after_restore(session::store_went_back_error());
}

void CandidateSession::invalidate() {
  if (writer_) writer_->invalidate();
}

// A follower that keeps up with the leader publishes its position only every 20 s, because each
// write takes space in the store until the next compaction.
const std::string& CandidateSession::rate_limited(Instant now, const Entry& entry) {
  constexpr Duration kLimitedInterval = std::chrono::seconds(20);
  std::string facts;
  if (entry.follower.keeps_up) {
    Entry without_numbers = entry;
    without_numbers.rank = without_numbers.position = without_numbers.max_lag = std::nullopt;
    facts = without_numbers.encode();
    if (facts == limited_facts_ && now < limited_until_) return limited_entry_;
  }
  limited_facts_ = std::move(facts);
  limited_until_ = now + kLimitedInterval;
  return limited_entry_ = entry.encode();
}

void CandidateSession::publish(Instant now, const Entry& entry, bool is_recorded,
                               const PublishedRole& role, const std::string& queue_key) {
  using Kind = PublishedRole::Kind;
  std::string announced;
  if (writer_ && role.kind == Kind::leader) announced = context_.config.as_leader.key;
  if (writer_ && role.kind == Kind::follower) announced = context_.config.as_follower.key;
  if (announced != watched_key_ && !watched_key_.empty()) stop_watch();
  if (!writer_) return;
  auto& writer = *writer_;
  // Rewrite any of this candidate's keys that somebody has deleted since the last write.
  const Snapshot* snapshot = context_.reader.snapshot();
  if (snapshot != nullptr && writer.is_published() && snapshot->revision >= writer.revision()) {
    const Place* own = snapshot->find(queue_key);
    const bool lacks_ready = !role.ready.empty() && !snapshot->ready;
    if (own != nullptr && (!own->entry || lacks_ready)) invalidate();
  }
  const std::string record_key = is_recorded ? context_.keys.records + entry.candidate : "";
  writer.keep(now, rate_limited(now, entry), record_key, role);
  if (announced != watched_key_ && writer.is_published()) {
    watched_key_ = announced;
    context_.actions.emplace_back(machine::StartWatch{
        kAnnouncementWatch,
        {.key = announced, .start_revision = writer.revision() + 1, .no_put = true}});
  }
}

void CandidateSession::on_txn(Instant now, std::uint64_t request,
                              const Result<TxnResult>& response) {
  if (!writer_ || request != writer_->request()) return;
  const std::int64_t written_at = writer_->revision();
  const Result<void> written = writer_->on_txn(now, response);
  if (written) {
    if (writer_->has_entry() && writer_->revision() < written_at) on_revision_went_back();
    return;
  }
  const bool may_go_without =
      context_.config.on_refusal == OnRefusal::omit_entry && !writer_->is_answered();
  if (written.error().code != Errc::permission_denied || !may_go_without) {
    // The candidate will exit. Forget the key, or the caller's session would retry its deletion.
    const bool ends =
        context_.config.on_refusal == OnRefusal::end && !context_.config.opens_sessions();
    if (ends && !writer_->is_answered() && written.error().code == Errc::permission_denied)
      writer_.reset();
    return context_.on_refused(written.error());
  }
  expect_refusal();
  is_foreign_ = true;
  writer_.reset();
  context_.reader.do_without_entries();
  context_.warn(written.error());
}

void CandidateSession::on_announcement_watch(const WatchNotice& notice) {
  using Kind = WatchNotice::Kind;
  if (!writer_ || notice.kind == Kind::created || notice.kind == Kind::progress) return;
  // If we have permission to write the registry key but not to watch it, go on without the watch.
  if (notice.kind == Kind::failed && !machine::is_transient(notice.error.code))
    return expect_refusal();
  invalidate();
  stop_watch();
}

void CandidateSession::stop_watch() {
  watched_key_.clear();
  context_.actions.emplace_back(machine::StopWatch{kAnnouncementWatch});
}

}  // namespace conclave::election
