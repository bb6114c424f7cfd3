#include "conclave/failover/failsafe/promise_keeper.h"

#include <algorithm>

namespace conclave::election {
namespace {

// Whether the leader of term `id` has been demoted since, or another candidate has been promoted.
bool has_stopped_leading(const History& history, TermId id) {
  const auto term = std::ranges::find(history.terms, id, &Term::id);
  if (term == history.terms.end()) return false;
  return term->demoted || std::any_of(term + 1, history.terms.end(), [&](const Term& later) {
           return later.promoted && (later.demoted || later.candidate != term->candidate);
         });
}

// A leader stores its term before its peer list, and only old terms are dropped from the history.
// So if a peer list names a term that the history lacks, that term ended long ago.
bool may_still_lead(const History& history, TermId id) {
  return history.find(id) != nullptr && !has_stopped_leading(history, id);
}

bool has_turn(const Snapshot& snapshot, TermId id) {
  return snapshot.head() != nullptr && snapshot.head()->term() == id;
}

bool is_released(const Snapshot& snapshot, const Roster& roster) {
  return std::ranges::any_of(snapshot.records, [&](const auto& record) {
    return record.second.failsafe.released_roster == roster.id();
  });
}

bool has_listed_process(const Snapshot& snapshot, const Roster& roster) {
  return std::ranges::any_of(snapshot.running(),
                             [&](const Entry* entry) { return roster.lists(entry->peer()); });
}

}  // namespace

void PromiseKeeper::observe(const Snapshot& snapshot, const History& history) {
  const TermId stored = snapshot.roster ? snapshot.roster->term : 0;
  const bool is_roster_lost = roster_ && !roster_->peers.empty() && roster_->term != stored &&
                              may_still_lead(history, roster_->term);
  if (is_roster_lost) lost_term_ = roster_->term;
  const Term* of_stored = history.find(stored);
  if (!may_still_lead(history, lost_term_) ||
      (of_stored != nullptr && of_stored >= history.find(lost_term_))) {
    lost_term_ = 0;
  }
  roster_ = snapshot.roster;
  if (roster_ && !has_turn(snapshot, roster_->term)) ended_roster_ = roster_->id();
}

std::optional<Datagram> PromiseKeeper::answer(Instant now, std::string_view bytes,
                                              bool reaches_cluster) {
  using Kind = FailsafeMessage::Kind;
  if (!roster_) return std::nullopt;
  std::optional<FailsafeMessage> message = FailsafeMessage::open(bytes, roster_->secret);
  if (!message || !message->is_question() || message->run != self_.run) return std::nullopt;
  const bool is_known_leader = std::exchange(asking_secret_, roster_->secret) == roster_->secret;
  if (is_known_leader && message->asked_at <= last_asked_at_) return std::nullopt;
  last_asked_at_ = message->asked_at;
  // Once the leader's key is gone, give no new promise not to lead. Extending an unexpired promise
  // is still safe, because no other candidate can have led while that promise held.
  const bool has_ended =
      has_seen_end() && (promised_secret_ != roster_->secret || now >= promised_until_);
  const bool promises = message->kind == Kind::request && !reaches_cluster && !has_ended;
  if (promises) {
    promised_term_ = roster_->term;
    promised_secret_ = roster_->secret;
    promised_until_ = now + roster_->ttl;
  }
  message->kind = promises ? Kind::promise : Kind::refusal;
  return Datagram{roster_->leader.address, message->seal(roster_->secret)};
}

std::optional<std::pair<TermId, std::int64_t>> PromiseKeeper::position_in(
    std::string_view bytes) const {
  if (!roster_) return std::nullopt;
  const std::optional<FailsafeMessage> message = FailsafeMessage::open(bytes, roster_->secret);
  if (!message || message->kind != FailsafeMessage::Kind::position) return std::nullopt;
  return std::pair(roster_->term, message->run);
}

Clearance PromiseKeeper::clearance(Instant now, const Snapshot& snapshot,
                                   const History& history) const {
  using Kind = Clearance::Kind;
  // While the leader's key is first in the queue, the queue alone stops others from leading.
  const auto has_lost_turn = [&](TermId term) { return term != 0 && !has_turn(snapshot, term); };
  const bool is_bound = now < promised_until_ && has_lost_turn(promised_term_) &&
                        !has_stopped_leading(history, promised_term_);
  if (is_bound) return {Kind::promised, promised_until_};
  if (has_lost_turn(lost_term_)) return {Kind::unlisted};
  if (!roster_ || roster_->peers.empty() || !has_lost_turn(roster_->term) ||
      !may_still_lead(history, roster_->term) || is_released(snapshot, *roster_)) {
    return {};
  }
  if (roster_->lists(self_)) {
    const Instant until = predecessor_promised_until();
    return now < until ? Clearance{Kind::promised, until} : Clearance{};
  }
  return {has_listed_process(snapshot, *roster_) ? Kind::awaits_release : Kind::unlisted};
}

std::int64_t PromiseKeeper::roster_to_release(const History& history) const {
  if (!roster_ || !has_seen_end() || roster_->peers.empty() || !roster_->lists(self_)) return 0;
  return may_still_lead(history, roster_->term) ? roster_->id() : 0;
}

Instant PromiseKeeper::release_at() const {
  return std::max(promised_until_, predecessor_promised_until());
}

// A restarted process does not know which promises not to lead are in force. So assume that the
// previous process gave or received such a promise just before this process started.
Instant PromiseKeeper::predecessor_promised_until() const {
  if (!roster_) return {};
  return started_at_ + roster_->ttl;
}

}  // namespace conclave::election
