// The lock's algorithm, which elections use too. The keys directly below "<name>/" form a queue in
// the order of their create revisions, as in etcd's concurrency package. A contender
//
//   1. creates its key, attached to its session's lease,
//   2. finds its predecessor, which is the key just ahead of its own,
//   3. watches the predecessor, and goes back to step 2 when that key is deleted,
//   4. holds the lock once it has no predecessor, and deletes its key to release the lock.
//
// The algorithm is safe because a new key always has a higher create revision, so nobody can get
// ahead of a contender that has seen no predecessor. A contender gets the lock at most once, and
// only while its session is valid and it has lost none of its keys.
//
// The four steps come first in this file, and failure handling follows. You can ignore `fast_path_`
// at first: it is an optimization that saves requests (see fast_path.h).

#include "conclave/session/turn/turn_machine.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "conclave/base/check.h"
#include "conclave/session/session_machine.h"
#include "conclave/session/turn/key_break.h"
#include "conclave/store/expected_refusal.h"
#include "conclave/store/reads.h"

namespace conclave::session {
namespace {

Error taken_error(const Predecessor& ahead) {
  const std::string note = note_of_attached_key(ahead.own.prefix, ahead.older_keys.kvs);
  return {Errc::would_block, ahead.own.name + " is taken" + note};
}

}  // namespace

// Step 1: create the key. The same transaction reads the queue, so a free lock costs one request.
void TurnMachine::start(Moment moment) {
  CONCLAVE_CHECK(phase_ == Phase::idle, "a turn starts once");
  if (const Result<void> valid = keys_.check_names(); !valid) return end(valid.error());
  if (!moment.session_valid()) return end({Errc::session_lost, "the session is lost"});
  phase_ = Phase::entering;
  begin_first_attempt(moment.now);
  fast_path_.start(moment.now);
  create_key(moment.now);
}

void TurnMachine::on_answer(Moment moment, const Result<TxnResult>& response) {
  if (std::exchange(checks_election_, false)) return on_election_read(moment.now, response);
  if (!response) return on_request_failed(moment.now, response.error());
  answered_ = true;
  backoff_.reset();
  if (phase_ != Phase::entering) return on_queue_read(moment, *response);
  if (!response->succeeded) return on_key_not_created(moment.now, *response);
  on_key_created(moment, *response);
}

void TurnMachine::on_key_created(Moment moment, const TxnResult& response) {
  keys_.note_create_response(response);
  const Reads queues = keys_.reads_at(response, 0);
  if (queues.empty()) return leave(malformed_answer());
  watch_own_key(response.revision);
  find_predecessor(moment, queues);
}

// Watches our own key for as long as we wait or hold the lock, because anybody can delete it.
void TurnMachine::watch_own_key(std::int64_t revision) {
  read_revision_ = revision;
  if (!fast_path_.is_on()) keys_.start_watches(revision);
}

// Step 2: find the predecessor. `queues` lists the keys that are older than ours, newest first.
void TurnMachine::find_predecessor(Moment moment, Reads queues) {
  CONCLAVE_CHECK(underway(), "a contender gets its turn once, and only during the wait");
  phase_ = Phase::waiting;
  if (const auto predecessor = keys_.find_predecessor(queues)) {
    if (check_for_election(moment.now, queues)) return;
    if (keys_.plan_note()) return reread_queue(moment.now);
    return wait_behind(moment.now, *predecessor);
  }
  if (keys_.needs_another_read(queues)) return reread_queue(moment.now);
  // Do not take the lock if our lease may have expired, since the next waiter may already hold it.
  if (!moment.session_valid()) {
    return end({Errc::session_lost, "the session ran out while waiting"});
  }
  hold(moment.now);
}

// Step 3: watch the predecessor until it is deleted.
void TurnMachine::wait_behind(Instant now, const Predecessor& predecessor) {
  if (config_.only_if_free) return leave(taken_error(predecessor));
  end_first_attempt();
  attached_key_note_ = note_of_attached_key(predecessor.own.prefix, predecessor.older_keys.kvs);
  const bool is_new = std::exchange(predecessor_, predecessor.key) != predecessor.key;
  if (!fast_path_.is_on()) {
    watch_predecessor();
  } else if (!fast_path_.follow(predecessor, read_revision_)) {
    leave_fast_path(now);
  }
  if (is_new || !fast_path_.is_on()) actions_.emplace_back(Waiting{predecessor_, predecessor.far});
}

void TurnMachine::watch_predecessor() {
  actions_.emplace_back(StartWatch{kPredecessor, watch_of_key(predecessor_, read_revision_)});
}

void TurnMachine::on_watch(Moment moment, WatchId watch, const WatchNotice& notice) {
  using Kind = WatchNotice::Kind;
  if (phase_ != Phase::waiting && phase_ != Phase::holding) return;
  if (watch == kFollowed) return on_fast_path_notice(moment, notice);
  if (notice.kind == Kind::created || notice.kind == Kind::progress) return;
  if (notice.kind != Kind::events) return on_watch_ended(moment.now, watch, notice);
  if (OwnKey* own = keys_.watched_by(watch)) {
    if (const auto loss = key_loss_in(notice.events)) on_key_lost(moment, *own, *loss);
    for (const Event& event : notice.events) check_for_break(*own, event.kv);
  } else if (keys_.predecessor_has_left(notice.events)) {
    actions_.emplace_back(StopWatch{kPredecessor});
    reread_queue(moment.now);
  }
}

// Reads the queue again. The predecessor's deletion alone does not grant the lock, because older
// contenders may remain. Our own key may be gone too, and we might not know that yet, since the
// events of two watches arrive in no fixed order.
void TurnMachine::reread_queue(Instant now) {
  checks_election_ = false;
  fast_path_.stop_following();
  send(now, keys_.read_txn());
}

void TurnMachine::on_queue_read(Moment moment, const TxnResult& response) {
  if (fast_path_.is_stale(moment.now, response.revision)) return reread_queue(moment.now);
  const auto [own_keys, queues] = keys_.split_read(response);
  if (own_keys.empty() || queues.empty()) return retry(moment.now, malformed_answer());
  check_own_keys(moment, own_keys, response.revision);
  if (phase_ == Phase::ended) return;
  watch_own_key(response.revision);
  if (phase_ == Phase::waiting) find_predecessor(moment, queues);
}

// Step 4: hold the lock until release(). The key's create revision is the fencing token.
void TurnMachine::hold(Instant now) {
  phase_ = Phase::holding;
  fast_path_.on_granted(now);
  actions_.emplace_back(StopWatch{kPredecessor});
  actions_.emplace_back(Granted{{keys_.create_revision()}});
}

void TurnMachine::release() {
  if (phase_ != Phase::holding) return;
  phase_ = Phase::ended;
  keys_.stop_watches();
  keys_.remove();
}

// A lock and an election with the same name share one queue. If a candidate is ahead of us, run the
// caller's check of that election; see TurnConfig::election_check.
bool TurnMachine::check_for_election(Instant now, Reads queues) {
  if (config_.election_check == nullptr || config_.only_if_free) return false;
  for (; checked_names_ < keys_.size(); ++checked_names_) {
    const OwnKey& own = keys_[checked_names_];
    const auto is_candidate = [&own](const KeyValue& kv) {
      return kind_of_key(own.prefix, kv.key) == TurnKind::election;
    };
    if (std::ranges::none_of(std::get<GetResult>(queues[checked_names_]).kvs, is_candidate))
      continue;
    send(now, {.success = {config_.election_check->read(own.name)}});
    checks_election_ = true;
    return true;
  }
  return false;
}

// Refuses the lock if the check has found a key. If we lack permission to read, keep waiting.
void TurnMachine::on_election_read(Instant now, const Result<TxnResult>& response) {
  if (!response && is_transient(response.error().code)) return retry(now, response.error());
  if (!response) expect_refusal();
  const std::string& name = keys_[checked_names_++].name;
  if (!response || read_at(*response, 0).kvs.empty()) return reread_queue(now);
  leave({Errc::refused, name + config_.election_check->refusal});
}

void TurnMachine::on_request_failed(Instant now, const Error& error) {
  // When a paused election resumes, its leader rejoins the queue with its existing key. In that
  // case, retry even a permanent error, because giving up would delete the leader's key.
  const bool retries =
      is_transient(error.code) || (config_.enters_with == key() && error.code != Errc::not_found);
  if (phase_ == Phase::entering && !retries) {
    keys_.note_create_error(error);
    return leave(error.code == Errc::not_found ? Error{Errc::session_lost, error.message} : error);
  }
  if (phase_ == Phase::entering && machine::may_have_been_applied(error))
    keys_.note_unanswered_create();
  // Keep waiting if the store is full: etcd 3.4 then refuses even read-only transactions.
  if (phase_ == Phase::waiting && !retries && !machine::is_store_full(error)) return leave(error);
  retry(now, error);
}

void TurnMachine::on_key_not_created(Instant now, const TxnResult& response) {
  if (keys_.remove_restored(response)) {
    return retry(now, {Errc::unavailable, "the store has brought back " + key()});
  }
  keys_.note_create_response(response);
  if (keys_.create_revision() != 0) {
    // An earlier attempt, whose response was lost, has created the key.
    watch_own_key(response.revision);
    phase_ = Phase::waiting;
    return reread_queue(now);
  }
  const Reads queues = keys_.reads_at(response, keys_.size());
  if (!needs_empty_queue_ || queues.empty()) {
    if (config_.enters_with.empty()) return leave(malformed_answer());
    return leave({Errc::mismatch, config_.enters_with + " is gone"});
  }
  if (const auto ahead = keys_.find_predecessor(queues)) return leave(taken_error(*ahead));
  // The queue has only keys of nested locks or other readers, which do not block us. So join it.
  needs_empty_queue_ = false;
  create_key(now);
}

// Reads the queue again after a watch has ended, because events may have been missed.
void TurnMachine::on_watch_ended(Instant now, WatchId watch, const WatchNotice& notice) {
  OwnKey* own = keys_.watched_by(watch);
  if (own != nullptr && own->state == OwnKey::State::watched) own->state = OwnKey::State::unwatched;
  actions_.emplace_back(StopWatch{watch});
  if (notice.kind == WatchNotice::Kind::compacted) return reread_queue(now);
  if (!pending_) retry(now, notice.error);
}

void TurnMachine::check_own_keys(Moment moment, Reads own_keys, std::int64_t revision) {
  for (std::size_t i = 0; i < keys_.size() && phase_ != Phase::ended; ++i) {
    const auto loss = keys_.loss_shown_by(own_keys[i]);
    const bool reports_restore = config_.is_lock() || config_.reports_restore;
    if (loss == KeyLoss::deleted && reports_restore && underway() && revision < read_revision_) {
      keys_.forbid_reuse();
      return leave(store_went_back_error());
    }
    if (loss) on_key_lost(moment, keys_[i], *loss);
    if (!loss) check_for_break(keys_[i], std::get<GetResult>(own_keys[i]).kvs.front());
  }
}

// If an operator breaks the lock, the lock is lost. Our key still blocks the next waiter until
// release() is called or the key expires.
void TurnMachine::check_for_break(const OwnKey& own, const KeyValue& kv) {
  if (config_.is_lock() ? !is_broken(kv.value) : !is_broken_leader(kv)) return;
  const std::string what = config_.is_lock() ? "the lock " : "the leadership of ";
  const Error error{Errc::not_held, "somebody has broken " + what + own.name};
  if (underway()) leave(error);
  if (phase_ == Phase::holding) actions_.emplace_back(ClaimLost{error});
}

// If a holder loses one of several locks, keep the others until release(), as they may be in use.
void TurnMachine::on_key_lost(Moment moment, OwnKey& own, KeyLoss loss) {
  if (own.state == OwnKey::State::lost) return;
  const Error error = keys_.note_loss(own, loss);
  // If the session has expired, report that as the cause. A process that was paused may see its key
  // deleted before the session notices that the lease has expired.
  const bool has_expired = !moment.session_valid();
  if (phase_ != Phase::holding) {
    return leave(has_expired ? Error{Errc::session_lost, "the session ran out while waiting"}
                             : error);
  }
  if (keys_.lost_count() == keys_.size()) phase_ = Phase::ended;
  actions_.emplace_back(StopWatch{own.watch});
  if (keys_.lost_count() == 1) {
    actions_.emplace_back(ClaimLost{has_expired ? overdue_renewal_error() : error});
  }
}

// We need not delete our keys here, because the store deletes them when the lease ends.
void TurnMachine::on_session_lost(const Error& reason) {
  const Error error{Errc::session_lost, reason.message, reason.reason};
  if (underway()) return end(error);
  if (std::exchange(phase_, Phase::ended) != Phase::holding) return;
  keys_.stop_watches();
  if (keys_.lost_count() == 0) actions_.emplace_back(ClaimLost{error});
}

void TurnMachine::leave(Error error) {
  // If the request that creates our key is in flight, delete the key only after its response.
  const bool awaits_create = phase_ == Phase::entering && pending_;
  if (!awaits_create) keys_.remove_if_created();
  end(std::move(error));
  if (awaits_create) phase_ = Phase::abandoned;
}

void TurnMachine::settle_abandoned(const Result<TxnResult>& response) {
  if (response) keys_.note_create_response(*response);
  if (!response) keys_.note_create_error(response.error());
  keys_.remove_if_created();
}

void TurnMachine::end(Error error) {
  phase_ = Phase::ended;
  retry_at_ = Instant::max();
  fast_path_.stop_following();
  actions_.emplace_back(StopWatch{kPredecessor});
  keys_.stop_watches();
  actions_.emplace_back(Ended{std::move(error)});
}

Instant TurnMachine::timer() const {
  const Instant claim_timer = ClaimMachine::timer();
  CONCLAVE_CHECK(!underway() || keys_.lost_count() == 0, "the loss of a key ends the wait");
  CONCLAVE_CHECK(phase_ != Phase::holding || keys_.lost_count() < keys_.size(),
                 "a holder has a key left");
  if (!underway() && phase_ != Phase::holding) return Instant::max();
  return std::min(claim_timer, fast_path_.ends_at());
}

void TurnMachine::on_timer(Moment moment) {
  if (!underway() && phase_ != Phase::holding) return;
  if (underway() && has_timed_out(moment.now)) return leave(timeout_error(attached_key_note_));
  if (moment.now >= fast_path_.ends_at()) leave_fast_path(moment.now);
  if (moment.now < retry_at_) return;
  if (phase_ == Phase::entering) return create_key(moment.now);
  reread_queue(moment.now);
}

void TurnMachine::on_fast_path_notice(Moment moment, const WatchNotice& notice) {
  const FastPath::Outcome outcome = fast_path_.on_notice(moment.now, notice);
  if (std::holds_alternative<FastPath::NeedsRead>(outcome)) reread_queue(moment.now);
  if (std::holds_alternative<FastPath::NeedsSerializableRead>(outcome)) {
    send(moment.now, keys_.read_txn(/*serializable=*/true));
  }
  if (const auto* queue = std::get_if<Reads>(&outcome)) find_predecessor(moment, *queue);
  if (const auto* loss = std::get_if<KeyLoss>(&outcome)) on_key_lost(moment, keys_[0], *loss);
}

// Ends the fast path, and starts the normal watches on our own key and on the predecessor.
void TurnMachine::leave_fast_path(Instant now) {
  const bool needs_read = fast_path_.was_granted_without_quorum();
  const bool replaces_read = fast_path_.reads_serializably();
  fast_path_.turn_off();
  if (replaces_read) return reread_queue(now);
  // If a request is in flight or about to be retried, we start the watches when it is answered.
  if (phase_ == Phase::entering || pending_ || retry_at_ != Instant::max()) return;
  if (needs_read) return reread_queue(now);
  watch_own_key(read_revision_);
  if (phase_ == Phase::waiting) watch_predecessor();
}

}  // namespace conclave::session
