#include "conclave/failover/failsafe/candidate_failsafe.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "conclave/base/check.h"
#include "conclave/base/digest.h"

namespace conclave::election {

CandidateFailsafe::CandidateFailsafe(CandidateContext& context, CandidateHistory& history,
                                     const CandidateRole& role, const CandidatePlace& place)
    : context_(context), history_(history), role_(role), place_(place) {
  if (const std::optional<FailsafeConfig>& config = context.config.failsafe) {
    const auto run = static_cast<std::int64_t>(digest_of(derive_secret(config->seed, 0)) >> 1 | 1);
    self_ = {context.candidate, config->address, run};
  }
}

// Renewals are sent every tenth of the TTL, and a response may take another tenth.
Instant CandidateFailsafe::overdue_at(session::Moment moment) const {
  const CandidateConfig& config = context_.config;
  return moment.valid_until + config.failsafe.value().margin - config.ttl + config.ttl / 5;
}

void CandidateFailsafe::advance(session::Moment moment) {
  if (!context_.config.failsafe) return;
  if (!keeper_) keeper_.emplace(self_, moment.now);
  if (const Snapshot* snapshot = context_.reader.snapshot()) {
    keeper_->observe(*snapshot, history_.view());
  }
  // Other candidates might be waiting for us to confirm that the last leader has stopped. We might
  // have been that leader ourselves, so confirm nothing until our own service is demoted.
  const std::int64_t roster = role_.has_stopped() ? keeper_->roster_to_release(history_.view()) : 0;
  const bool is_due = roster != 0 && context_.is_due_else_wake(moment.now, keeper_->release_at());
  released_roster_ = is_due ? roster : 0;
  const Clearance present = clearance(moment.now);
  context_.wake_at(present.until);
  // With --copies, log the wait, because replication continues and nothing else reveals the wait.
  const bool waits = present.kind == Clearance::Kind::promised && context_.config.copies != 0;
  if (waits && std::exchange(logged_wait_until_, present.until) < moment.now) {
    context_.actions.emplace_back(Remark{
        "the last leader may still lead in failsafe mode; waiting until it must have stopped"});
  }
  advance_as_leader(moment);
}

void CandidateFailsafe::advance_as_leader(session::Moment moment) {
  if (!is_leading()) {
    end_seeking();
    if (role_.has_stopped()) drop_promises();
    return;
  }
  if (place_.state() != CandidatePlace::State::holding) return advance_without_key(moment);
  // We kept the secret that signs failsafe messages across a re-election. Start over with a new
  // secret if another client or a candidate without failsafe mode appears, as reuse is then unsafe.
  if (seeker_ && seeker_->has_outlasted_term() && !seeker_->may_outlast_term() &&
      promised_until_ <= moment.valid_until && role_.state() == CandidateRole::State::leading) {
    seeker_.reset();
    drop_promises();
  }
  const CandidateConfig& config = context_.config;
  const FailsafeConfig& failsafe = config.failsafe.value();
  if (!seeker_) {
    seeker_.emplace(Roster{.term = history_.own_term(),
                           .secret = derive_secret(failsafe.seed, ++promotions_),
                           .ttl = std::chrono::floor<std::chrono::milliseconds>(config.ttl),
                           .leader = self_},
                    failsafe.margin, config.service.has_command);
  }
  renewed_until_ = std::max(renewed_until_, moment.valid_until);
  is_overdue_ = context_.is_due_else_wake(moment.now, overdue_at(moment));
  if (!is_overdue_ && std::exchange(rests_on_promises_, false)) {
    context_.actions.emplace_back(Remark{"the lease is renewed again"});
  }
  const Snapshot* snapshot = context_.reader.snapshot();
  if (snapshot != nullptr && snapshot->is_head(place_.key())) {
    seeker_->observe(moment.now, *snapshot);
    write_roster(moment, *snapshot);
  }
  ask_if_due(moment);
}

void CandidateFailsafe::advance_without_key(session::Moment moment) {
  // Keep leading without the key only if the peers' promises not to lead outlast the lease. If the
  // lease was still being renewed, somebody has deleted the key on purpose to end the term.
  if (seeker_) leads_without_key_ = needs_no_lease();
  const std::vector<Term>& terms = history_.view().terms;
  if (terms.empty() || terms.back().id != history_.own_term()) leads_without_key_ = false;
  if (!leads_without_key_ || !seeker_ || !seeker_->may_outlast_term()) return seeker_.reset();
  is_overdue_ = true;
  ask_if_due(moment);
}

void CandidateFailsafe::on_promotion() {
  if (!seeker_) return drop_promises();
  seeker_->on_re_elected(history_.own_term());
  leads_without_key_ = false;
  written_over_ = -1;
}

void CandidateFailsafe::end_seeking() {
  const bool is_out_of_time = role_.stop_reason() == StopReason::out_of_time;
  if (seeker_ && is_out_of_time && !role_.has_stopped()) {
    const std::string peer = seeker_->peer_with_shortest_promise();
    context_.actions.emplace_back(
        Remark{peer.empty() ? "the failsafe mode was off"
                            : "the candidate at " + peer + " has given no promise in time"});
  }
  seeker_.reset();
  leads_without_key_ = rests_on_promises_ = false;
}

void CandidateFailsafe::drop_promises() {
  leads_without_key_ = false;
  renewed_until_ = {};
  if (std::exchange(promised_until_, {}) != Instant{})
    context_.actions.emplace_back(ExtendDeadline{});
}

// Writes the peer list, but only after our term is in the stored history. Otherwise the other
// candidates would not find the term there, and would assume that it ended long ago.
void CandidateFailsafe::write_roster(session::Moment moment, const Snapshot& snapshot) {
  if (is_overdue_ || !history_.is_stored()) return;
  // The write's response is ignored, because a successful write shows up in the next snapshot. If
  // the stored peer list has not changed since our last write, wait before writing again.
  if (snapshot.roster_revision == written_over_ &&
      !context_.is_due_else_wake(moment.now, write_at_)) {
    return;
  }
  const std::optional<Roster> roster = seeker_.value().take_roster_to_write(moment.valid_until);
  if (!roster) return;
  written_over_ = snapshot.roster_revision;
  write_at_ = moment.now + kPauseAfterRefusal;
  context_.wake_at(write_at_);
  Txn txn;
  txn.compares = {created_at(place_.key(), place_.fence().revision),
                  modified_at(context_.keys.roster, written_over_)};
  txn.success.emplace_back(Put{.key = context_.keys.roster, .value = roster->encode()});
  context_.send(moment.now, std::move(txn));
}

// Datagrams may be lost and peers may refuse, so the leader asks many times before its deadline.
void CandidateFailsafe::ask_if_due(session::Moment moment) {
  using Kind = FailsafeMessage::Kind;
  const Duration interval = context_.config.ttl / (is_overdue_ ? 20 : 4);
  if (!context_.is_due_else_wake(moment.now, asked_at_ + interval)) return;
  asked_at_ = moment.now;
  context_.wake_at(asked_at_ + interval);
  for (Datagram& one : seeker_.value().ask(moment.now, is_overdue_ ? Kind::request : Kind::probe)) {
    context_.actions.emplace_back(std::move(one));
  }
  if (!is_overdue_ || !position_ || !context_.config.max_lag) return;
  for (Datagram& one : seeker_.value().report_position(moment.now, *position_))
    context_.actions.emplace_back(std::move(one));
}

void CandidateFailsafe::on_datagram(session::Moment moment, std::string_view bytes) {
  if (!keeper_) return;
  if (!seeker_) {
    if (const auto told = keeper_->position_in(bytes))
      return history_.on_leader_position(told->first, told->second);
    const bool reaches_cluster = moment.now < overdue_at(moment);
    std::optional<Datagram> answer = keeper_->answer(moment.now, bytes, reaches_cluster);
    if (answer) context_.actions.emplace_back(*std::move(answer));
    return;
  }
  // Ignore responses that arrive after the leader's deadline, because the demotion is already due.
  if (context_.is_out_of_time(with_promises(moment))) return;
  seeker_->on_answer(bytes);
  if (seeker_->promised_until() <= promised_until_) return;
  promised_until_ = seeker_->promised_until();
  context_.actions.emplace_back(ExtendDeadline{promised_until_});
  if (is_overdue_ && !std::exchange(rests_on_promises_, true)) {
    context_.actions.emplace_back(
        Remark{"the lease cannot be renewed; leading on the promises of the other candidates"});
  }
}

session::Moment CandidateFailsafe::with_promises(session::Moment moment) const {
  // Once the leader's key is gone, its lease no longer stops others from leading, so ignore it.
  moment.valid_until =
      leads_without_key_ ? promised_until_ : std::max(moment.valid_until, promised_until_);
  return moment;
}

Clearance CandidateFailsafe::clearance(Instant now) const {
  const Snapshot* snapshot = context_.reader.snapshot();
  if (!keeper_ || snapshot == nullptr || leads_without_key()) return {};
  return keeper_->clearance(now, *snapshot, history_.view());
}

void CandidateFailsafe::add_to(Entry& entry) const {
  entry.failsafe = {self_.address, self_.run, released_roster_, leads_without_key()};
  if (context_.config.failsafe)
    entry.failsafe.ttl_ms = context_.config.ttl / std::chrono::milliseconds(1);
  entry.supports.promises_across_terms = context_.config.failsafe.has_value();
}

void CandidateFailsafe::check_invariants(Instant now) const {
  CONCLAVE_CHECK(!seeker_ || is_leading(), "only a leader asks for promises");
  CONCLAVE_CHECK(!role_.has_stopped() || promised_until_ == Instant{},
                 "promises do not outlast the leader's demotion");
  CONCLAVE_CHECK(
      released_roster_ == 0 || (role_.has_stopped() && now >= keeper_.value().promised_until()),
      "a roster is released only after our own promise has ended");
}

}  // namespace conclave::election
