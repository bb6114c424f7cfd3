#include "conclave/election/standing/hand_over.h"

#include <algorithm>
#include <utility>

#include "conclave/election/standing/succession.h"

namespace conclave::election {
namespace {

constexpr Duration kFirstAnswerTimeout = std::chrono::seconds(5);
constexpr Duration kPauseBeforeAskingAgain = std::chrono::milliseconds(200);

Leader leader_at(const Place& place) {
  const KeyValue& kv = place.kv;
  return {kv.key, kv.value, {kv.create_revision}, kv.lease, kv.mod_revision};
}

std::string who_is(const Place& place) {
  constexpr std::size_t kBytesMax = 200;
  return place.kv.value.empty() ? place.kv.key : place.kv.value.substr(0, kBytesMax);
}

// Of several keys with that value the newest: the others may be of a process that was killed, and
// the turn would rest with them until their leases end.
const Place* successor_in(const Snapshot& snapshot, const std::string& value) {
  const Place* newest = nullptr;
  for (const Place& place : snapshot.queue) {
    if (place.kv.value != value) continue;
    if (newest != nullptr && obstacle_before(snapshot, place.kv.key) != nullptr) break;
    newest = &place;
    if (snapshot.is_head(place.kv.key)) break;
  }
  return newest;
}

std::string why_absent(const Snapshot& snapshot, const std::string& value) {
  for (const Entry& entry : snapshot.ineligible) {
    if (entry.process.label == value && !entry.hindrance.empty()) return ": " + entry.hindrance;
  }
  return {};
}

}  // namespace

HandOverMachine::HandOverMachine(HandOverConfig config)
    : config_(std::move(config)), keys_(config_.name), reader_(config_.name) {}

void HandOverMachine::start(Clocks clocks) {
  if (config_.name.empty()) return end(Error{Errc::invalid_argument, "a name must not be empty"});
  answer_by_ = clocks.now + kFirstAnswerTimeout;
  reader_.want(clocks.now, SnapshotReader::Interest::queue);
  advance(clocks.now);
}

void HandOverMachine::advance(Instant now) {
  if (ended_) return;
  if (now >= send_at_) send_at_ = Instant::max();
  const Snapshot* snapshot = reader_.snapshot();
  if (snapshot != nullptr && !sending_) {
    answer_by_ = Instant::max();
    may_be_stored_ ? judge(now, *snapshot) : ask(now, *snapshot);
  }
  if (now >= std::min(answer_by_, config_.deadline)) {
    if (is_stored_) {
      end(Error{Errc::timed_out, "timed out: the hand-over has not ended yet; the request stands"});
    } else if (may_be_stored_ || sending_) {
      end(Error{Errc::unknown_outcome, "no answer from the store; the request may have arrived"});
    } else {
      fail(Errc::unavailable, "no answer from the store");
    }
  }
  if (!ended_) reader_.move_actions(actions_);
}

void HandOverMachine::ask(Instant now, const Snapshot& snapshot) {
  if (!config_.own_key.empty() && !snapshot.is_head(config_.own_key)) {
    return fail(Errc::not_held, config_.own_key + " does not lead any more");
  }
  const Place* successor = successor_in(snapshot, config_.successor);
  if (successor == nullptr) {
    return fail(Errc::not_found, config_.successor + " is not standing for " + config_.name +
                                     why_absent(snapshot, config_.successor));
  }
  const Place& head = snapshot.queue.front();
  const Mark* pending = snapshot.pending_request();
  if (pending != nullptr && pending->to != successor->kv.key &&
      (pending->by_operator || successor == &head)) {
    const Place* other = snapshot.find(pending->to);
    return fail(Errc::would_block, "another hand-over is under way" +
                                       (other != nullptr ? ", to " + who_is(*other) : ""));
  }
  if (successor != &head && config_.own_key.empty() && snapshot.given &&
      snapshot.given->by_operator && snapshot.acting_leader() == nullptr) {
    return fail(Errc::would_block, "another hand-over is under way, to " + who_is(head));
  }
  successor_key_ = successor->kv.key;
  if (successor == &head) {
    if (snapshot.acting_leader() != nullptr || !config_.own_key.empty()) {
      end(HandOver{.former = leader_at(head), .leader = leader_at(head)});
    }
    return;
  }
  if (const Place* obstacle = obstacle_before(snapshot, successor_key_)) {
    const std::string who = obstacle == &head ? "the leader " + who_is(head)
                                              : who_is(*obstacle) + ", which stands ahead,";
    return fail(Errc::mismatch, who + " cannot take part in a hand-over: it is another client or " +
                                    "an older release, or has no right to " + keys_.root);
  }
  if (send_at_ != Instant::max()) return;
  former_ = leader_at(head);
  earlier_request_ = snapshot.request_revision;
  if (pending != nullptr && pending->by_operator) {
    may_be_stored_ = is_stored_ = true;
    return judge(now, snapshot);
  }
  sending_ = true;
  actions_.emplace_back(
      machine::SendTxn{0, request_txn(keys_, snapshot, *successor, {.by_operator = true}),
                       now + machine::kRequestTimeout});
}

void HandOverMachine::judge(Instant now, const Snapshot& snapshot) {
  const Leader former = former_.value();
  if (snapshot.is_head(successor_key_)) {
    is_stored_ = successor_had_turn_ = true;
    if (const Place* leader = snapshot.acting_leader()) {
      end(HandOver{.former = former, .leader = leader_at(*leader)});
    }
    return;
  }
  if (!snapshot.is_head(former.key)) {
    const std::string what =
        successor_had_turn_ ? " was given the turn and has not kept it: its promotion has failed"
                              ", or its term has ended at once"
                            : " does not lead: it or the leader has left the queue meanwhile";
    const std::string next =
        snapshot.queue.empty() ? "nobody leads" : "the turn is with " + who_is(snapshot.queue[0]);
    return end(Error{Errc::refused, config_.successor + what + "; " + next});
  }
  const std::optional<Mark>& request = snapshot.request;
  const bool is_ours = request && request->by_operator && request->to == successor_key_;
  if (is_ours && request->outcome.empty()) {
    is_stored_ = true;
    if (!config_.own_key.empty()) end(HandOver{.former = former, .leader = former});
    return;
  }
  if (!is_stored_ && (!is_ours || snapshot.request_revision == earlier_request_)) {
    // The request has not arrived, though it still may if nothing has changed.
    if (snapshot.request_revision != earlier_request_) may_be_stored_ = false;
    return ask(now, snapshot);
  }
  const bool was_refused = is_ours && request->outcome == kRequestRefused;
  end(Error{Errc::refused,
            "the hand-over is cancelled: " +
                (was_refused ? config_.successor + " has left the queue; the leader stays"
                             : "the demotion of " + who_is(snapshot.queue.front()) +
                                   " has failed; it keeps the turn, and repeats the demotion")});
}

void HandOverMachine::on_txn(Clocks clocks, std::uint64_t, const Result<TxnResult>& answer) {
  sending_ = false;
  if (answer) {
    if (answer->succeeded) may_be_stored_ = is_stored_ = true;
  } else if (machine::is_transient(answer.error().code)) {
    if (answer.error().code != Errc::unavailable) may_be_stored_ = true;
    send_at_ = clocks.now + kPauseBeforeAskingAgain;
  } else {
    return end(answer.error());
  }
  reader_.refresh(clocks.now);
  advance(clocks.now);
}

void HandOverMachine::on_get(Clocks clocks, std::uint64_t request,
                             const Result<GetResult>& answer) {
  const Result<void> read = reader_.on_get(clocks.now, request, answer);
  if (!read) end(read.error());
  advance(clocks.now);
}

void HandOverMachine::on_watch(Clocks clocks, machine::WatchId watch, const WatchNotice& notice) {
  const Result<void> heard = reader_.on_watch(clocks.now, watch, notice);
  if (!heard) end(heard.error());
  advance(clocks.now);
}

void HandOverMachine::on_timer(Clocks clocks) {
  reader_.on_timer(clocks.now);
  advance(clocks.now);
}

void HandOverMachine::give_up(Clocks, bool) {
  if (!may_be_stored_ && !sending_) return fail(Errc::cancelled, "the hand-over was cancelled");
  end(Error{Errc::cancelled, "the wait was cancelled; the hand-over goes on"});
}

void HandOverMachine::fail(Errc code, const std::string& why) {
  end(Error{code, may_be_stored_ ? why : why + "; nothing was done"});
}

void HandOverMachine::end(Result<HandOver> result) {
  if (!std::exchange(ended_, true)) actions_.emplace_back(Ended{std::move(result)});
}

std::vector<HandOverMachine::Action> HandOverMachine::take_actions() {
  return std::exchange(actions_, {});
}

Instant HandOverMachine::timer() const {
  return std::min({answer_by_, config_.deadline, send_at_, reader_.timer()});
}

}  // namespace conclave::election
