#include "conclave/failover/commands/hand_over.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "conclave/base/text/format.h"
#include "conclave/failover/rules/drain.h"
#include "conclave/failover/rules/eligibility.h"
#include "conclave/failover/rules/followers.h"
#include "conclave/failover/rules/replay.h"
#include "conclave/failover/rules/succession.h"

namespace conclave::election {
namespace {

// A hook can change a candidate's data, so the replication position is read again after each hook.
// A hand-over waits at most this long for the new position before it picks a successor.
constexpr Duration kReadingTimeout = std::chrono::seconds(2);

constexpr const char* kAmbiguousName =
    " names both the leader and another candidate; write VALUE@HOST or, if they share a host, the "
    "successor's key from --list -w json";

bool is_about_to_be_read(const Place& place) {
  return place.entry && place.entry->reading.is_outdated && !place.entry->follow_runs();
}

// Finds the successor's key. If several keys match, this picks the newest. The others may belong to
// a killed process, and would leave the election without a leader until their leases expire.
const Place* successor_in(const Snapshot& snapshot, const std::string& successor) {
  if (const Place* by_key = snapshot.find(successor)) return by_key;
  const CandidateName name = snapshot.resolve(successor);
  const Place* newest = nullptr;
  for (const Place& place : snapshot.queue) {
    const bool is_named = name.host.empty() ? place.kv.value == name.value
                                            : place.entry && name.matches(*place.entry);
    const bool is_barred = place.entry && !can_lead(snapshot, *place.entry, When::ever);
    if (!is_named || (is_barred && !snapshot.is_head(place.kv.key))) continue;
    if (newest != nullptr && obstacle_before(snapshot, place.kv.key) != nullptr) break;
    newest = &place;
    if (snapshot.is_head(place.kv.key)) break;
  }
  return newest;
}

bool is_ambiguous(const Snapshot& snapshot, const std::string& successor) {
  const CandidateName name = snapshot.resolve(successor);
  const auto is_named = [&name](const Entry* entry) { return name.matches(*entry); };
  return std::ranges::count_if(snapshot.running(), is_named) > 1;
}

// Returns a text such as ", by 300 (700 against 1000)", or "" if `position` is not behind.
std::string lag_text(const Rank& position, const Rank& leader_position) {
  if (!position || !leader_position || *position >= *leader_position) return {};
  return formatted(", by {} ({} against {})", lag_of(*position, *leader_position), *position,
                   *leader_position);
}

std::string why_absent(const Snapshot& snapshot, const History& history, const std::string& value) {
  for (const Entry& entry : snapshot.ineligible) {
    if (!snapshot.resolve(value).matches(entry) || entry.reason == Reason::none) continue;
    return ": " + entry.reason_text +
           (entry.reason == Reason::behind ? lag_text(entry.position, history.leader_position())
                                           : "");
  }
  return {};
}

bool has_moved_away_from(const Snapshot& snapshot, const std::string& host) {
  const Drain* of_head = drain_of_head(snapshot);
  const auto is_of_host = [&host](const auto& drain) { return drain.second.host == host; };
  return !host.empty() && snapshot.head() != nullptr &&
         (of_head == nullptr || of_head->host != host) &&
         std::ranges::any_of(snapshot.drains, is_of_host);
}

}  // namespace

HandOverMachine::HandOverMachine(HandOverConfig config)
    : OperatorMachine(config.name, config.deadline, "the hand-over has not ended yet"),
      config_(std::move(config)) {}

void HandOverMachine::step(Clocks clocks, const Snapshot& snapshot) {
  history_ = snapshot.observe(snapshot.history, clocks.wall_ms);
  may_be_stored_ ? check_outcome(clocks.now, snapshot) : ask(clocks.now, snapshot);
}

void HandOverMachine::ask(Instant now, const Snapshot& snapshot) {
  if (!config_.own_key.empty() && !snapshot.is_head(config_.own_key)) {
    return fail(Errc::not_held, config_.own_key + " does not lead any more");
  }
  if (config_.steps_down && has_moved_away_from(snapshot, config_.drained_host)) {
    if (const Place* leader = snapshot.acting_leader()) {
      end(HandOver{.former = leader->leader(), .leader = leader->leader()});
    }
    return;
  }
  if (history_.pause) return fail(Errc::would_block, config_.name + " is paused");
  if (config_.steps_down && (former_ ? !snapshot.is_head(former_->key) : snapshot.queue.empty())) {
    return fail(Errc::not_found,
                former_ ? "the leader's term has ended meanwhile" : "nobody leads " + config_.name);
  }
  if (snapshot.acting_leader() != nullptr &&
      std::ranges::any_of(snapshot.queue, is_about_to_be_read) &&
      !has_run_for(now, kReadingTimeout)) {
    return;
  }
  const Place* successor = choose(snapshot);
  if (successor == nullptr) return invite(now, snapshot);
  invited_.clear();
  const Place& head = snapshot.queue.front();
  const Signal* pending = snapshot.pending_request();
  if (pending != nullptr && pending->to != successor->kv.key &&
      (pending->by_operator || successor == &head)) {
    const Place* other = snapshot.find(pending->to);
    return fail(Errc::would_block, "another hand-over is under way" +
                                       (other != nullptr ? ", to " + other->label() : ""));
  }
  if (successor != &head && config_.own_key.empty() && snapshot.given &&
      snapshot.given->by_operator && snapshot.acting_leader() == nullptr) {
    return fail(Errc::would_block, "another hand-over is under way, to " + head.label());
  }
  successor_key_ = successor->kv.key;
  if (successor == &head) {
    if (snapshot.acting_leader() != nullptr && is_ambiguous(snapshot, config_.successor))
      return fail(Errc::invalid_argument, config_.successor + kAmbiguousName);
    // An earlier request for another successor may still be in flight.
    if (!config_.own_key.empty() ||
        (snapshot.acting_leader() != nullptr && bar_delayed_writes(now, snapshot))) {
      end(HandOver{.former = head.leader(), .leader = head.leader()});
    }
    return;
  }
  if (const Place* obstacle = obstacle_before(snapshot, successor_key_)) {
    if (is_lock(*obstacle) && !snapshot.records.empty()) {
      return fail(Errc::mismatch,
                  "the lock " + obstacle->kv.key + " is ahead in the queue; end it first");
    }
    const std::string who = obstacle == &head
                                ? "the leader " + head.label()
                                : obstacle->label() + ", which is ahead in the queue,";
    return fail(Errc::mismatch, who + " cannot take part in a hand-over: it is another client, " +
                                    "or has no permission for " + config_.key_namespace +
                                    keys_.root);
  }
  if (!may_send() || !check_lag(snapshot, successor->entry)) return;
  if (pending != nullptr && pending->by_operator && (pending->force || !config_.force)) {
    former_ = head.leader();
    may_be_stored_ = is_stored_ = true;
    return check_outcome(now, snapshot);
  }
  Signal request{.by_operator = true, .force = config_.force};
  if (config_.force && successor->entry) request.entry = successor->entry->key;
  if (successor->entry) request.despite_drain = overrule_drain(snapshot, *successor->entry);
  send_request(now, snapshot, request_txn(keys_, snapshot, *successor, std::move(request)));
}

const Place* HandOverMachine::choose(const Snapshot& snapshot) {
  if (!config_.steps_down) return successor_in(snapshot, config_.successor);
  // If the leader is already handing over because a rollout needs its host, keep its successor.
  const Signal* pending = snapshot.pending_request();
  const Place* best = pending != nullptr && pending->for_drain != 0
                          ? snapshot.find(pending->to)
                          : successor_of_step_down(snapshot, history_);
  if (best != nullptr) config_.successor = best->kv.value;
  return best;
}

// Warns if a rollout is taking the successor's host out of service. Returns the revision at which
// the rollout announced that, or 0 if it has not.
std::int64_t HandOverMachine::overrule_drain(const Snapshot& snapshot, const Entry& successor) {
  const Drain* drain = snapshot.drain_of(successor);
  if (drain == nullptr) return 0;
  if (!std::exchange(has_warned_of_drain_, true)) {
    actions_.emplace_back(HandOverWarning{"a rollout has drained the host of " + config_.successor +
                                          ", and may restart it"});
  }
  return drain->revision;
}

// Requests a hand-over to a candidate outside the queue, such as one that exceeds its maximum lag.
void HandOverMachine::invite(Instant now, const Snapshot& snapshot) {
  const Entry* best = nullptr;
  for (const Entry& entry : snapshot.ineligible) {
    if (!config_.steps_down && !snapshot.resolve(config_.successor).matches(entry)) continue;
    if (config_.steps_down && entry.is_drained) continue;
    const When when = config_.force ? When::if_forced : When::soon;
    // A candidate with Reason::none is about to join the queue, and needs no invitation.
    if (entry.reason == Reason::none || !can_lead(snapshot, entry, when)) continue;
    if (best == nullptr || Ranking::of(history_, entry) > Ranking::of(history_, *best))
      best = &entry;
  }
  if (best == nullptr && config_.steps_down) {
    std::string why = "no other candidate could lead " + config_.name;
    for (const Entry& entry : snapshot.ineligible) {
      why += "; " + entry.process.label + why_absent(snapshot, history_, entry.process.label);
    }
    for (const Place& place : snapshot.queue) {
      if (!place.entry || !place.entry->is_drained || snapshot.is_head(place.kv.key)) continue;
      why += "; " + place.label() + ": a rollout has drained its host";
    }
    return fail(Errc::not_found, why);
  }
  if (best == nullptr) {
    return fail(Errc::not_found, config_.successor + " is not campaigning in " + config_.name +
                                     why_absent(snapshot, history_, config_.successor));
  }
  for (const Place& place : snapshot.queue) {
    if (place.entry) continue;
    return fail(Errc::mismatch, formatted("{} cannot let {} pass: it is another client",
                                          place.label(), best->process.label));
  }
  const Signal* pending = snapshot.pending_request();
  if (pending != nullptr && pending->by_operator && pending->entry != best->key) {
    return fail(Errc::would_block, "another hand-over is under way");
  }
  if (!may_send()) return;
  if (config_.steps_down) config_.successor = best->process.label;
  invited_ = best->key;
  successor_key_.clear();
  Signal request{.by_operator = true, .entry = invited_, .force = config_.force};
  request.despite_drain = overrule_drain(snapshot, *best);
  Txn txn;
  txn.compares = {exists(invited_), modified_at(keys_.request, snapshot.request_revision)};
  if (!snapshot.queue.empty()) {
    request.key = snapshot.queue.front().kv.key;
    txn.compares.push_back(created_at(request.key, snapshot.queue.front().kv.create_revision));
  }
  txn.success.emplace_back(Put{.key = keys_.request, .value = request.encode()});
  send_request(now, snapshot, std::move(txn));
}

// Returns whether the hand-over may go ahead.
bool HandOverMachine::check_lag(const Snapshot& snapshot, const std::optional<Entry>& successor) {
  if (config_.force) return true;
  const std::optional<Entry>& leader = snapshot.queue.front().entry;
  const bool is_guarded = leader && leader->max_lag;
  const Rank position = successor && successor->settings.rank_changes ? successor->rank : Rank();
  std::string doubt;
  if (successor && !has_followed_last_term(history_, *successor)) {
    doubt = " is not in sync with the leader";
  } else if (is_guarded && !(successor && (successor->max_lag || position))) {
    doubt = " reports no position";
  } else if (!is_guarded && successor && successor->reading.is_outdated) {
    doubt = " has reported no position since its follow hook began";
  } else if (const std::string lag = lag_text(position, history_.leader_position());
             !is_guarded && !lag.empty()) {
    doubt = " was behind the leader at the last reading" + lag;
  }
  if (doubt.empty()) return true;
  if (is_guarded) {
    fail(Errc::not_found, config_.successor + doubt);
  } else if (!std::exchange(has_warned_, true)) {
    actions_.emplace_back(
        HandOverWarning{config_.successor + doubt + "; it may lack the newest data"});
  }
  return !is_guarded;
}

void HandOverMachine::send_request(Instant now, const Snapshot& snapshot, Txn txn) {
  former_ = snapshot.queue.empty() ? Leader{} : snapshot.queue.front().leader();
  earlier_request_ = snapshot.request_revision;
  send(now, snapshot, std::move(txn));
}

void HandOverMachine::check_outcome(Instant now, const Snapshot& snapshot) {
  const Leader former = former_.value();
  const Place* invited = snapshot.place_of(invited_);
  if (invited != nullptr && !successor_had_turn_) successor_key_ = invited->kv.key;
  if (snapshot.is_head(successor_key_)) {
    is_stored_ = successor_had_turn_ = true;
    if (const Place* leader = snapshot.acting_leader()) {
      end(HandOver{.former = former, .leader = leader->leader()});
    }
    return;
  }
  if (!snapshot.is_head(former.key)) {
    if (!invited_.empty() && !successor_had_turn_ && snapshot.acting_leader() == nullptr) {
      const bool is_entering = invited != nullptr || may_enter(snapshot, invited_);
      if (is_entering && snapshot.invitation_for(invited_) != nullptr) return;
      if (!is_stored_) return ask(now, snapshot);
    }
    const std::string what = successor_had_turn_
                                 ? " was chosen but does not lead: its promotion has failed"
                                   ", or its term has ended at once"
                                 : " does not lead: it or the leader has left the queue meanwhile";
    const std::string next = snapshot.queue.empty()
                                 ? "nobody leads"
                                 : "the next candidate is " + snapshot.queue[0].label();
    return end(Error{Errc::refused, formatted("{}{}; {}", config_.successor, what, next)});
  }
  const std::optional<Signal>& request = snapshot.request;
  const bool is_ours =
      request && request->by_operator &&
      (invited_.empty() ? request->to == successor_key_ : request->entry == invited_);
  if (is_ours && request->outcome() == RequestOutcome::pending) {
    is_stored_ = true;
    if (!config_.own_key.empty()) end(HandOver{.former = former, .leader = former});
    return;
  }
  if (!is_stored_ && (!is_ours || snapshot.request_revision == earlier_request_)) {
    // Our request is not in the store, but our delayed write may still be applied. The write can no
    // longer succeed once the request key has changed.
    if (snapshot.request_revision != earlier_request_) may_be_stored_ = false;
    return ask(now, snapshot);
  }
  if (is_ours && request->outcome() == RequestOutcome::behind) {
    return end(
        Error{Errc::refused, formatted("the hand-over is cancelled: {} has not reached the final "
                                       "position of {} in time, which is promoted again",
                                       config_.successor, snapshot.queue.front().label())});
  }
  end(Error{Errc::refused, "the hand-over is cancelled: " + why_cancelled(snapshot, is_ours)});
}

// `has_request` is false if our request has vanished. A leader deletes the request when it cannot
// write a refusal into it, as in a full store.
std::string HandOverMachine::why_cancelled(const Snapshot& snapshot, bool has_request) const {
  const Place& leader = snapshot.queue.front();
  const Signal request = has_request ? snapshot.request.value() : Signal{};
  if (request.refusal == kSlowReplayRefusal) {
    return config_.successor +
           " has too much to replay, so the leader stays; try again later, or choose another "
           "successor (--force would not wait, but can lose acknowledged writes)";
  }
  if (request.refusal.starts_with(kFewFollowersRefusal)) {
    return request.refusal +
           "; the leader stays (--force would go ahead, but can lose acknowledged writes)";
  }
  if (!request.refusal.empty()) {
    return "before-hand-over has failed on " + leader.label() + ": " + request.refusal +
           "; the leader stays, and --force skips that hook, but can lose acknowledged writes";
  }
  if (request.outcome() == RequestOutcome::cancelled ||
      (!has_request && leader.entry && leader.entry->reason == Reason::demotion_fails)) {
    return "the demotion of " + leader.label() +
           " has failed; no other candidate leads while it repeats the demotion";
  }
  if (request.outcome() == RequestOutcome::refused || snapshot.find(successor_key_) == nullptr) {
    return config_.successor + " has left the queue; the leader stays";
  }
  return "the request is gone without an answer, as happens when the store is full; " +
         leader.label() + " stays the leader";
}

}  // namespace conclave::election
