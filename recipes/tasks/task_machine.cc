// The algorithm of a task queue; KEYS.md has its keys. A worker
//
//   1. takes the queue's lock, so that only one worker looks for a task while the others wait,
//   2. searches for the next task, and watches the queue until one is free and the limit allows it,
//   3. starts the task: one transaction moves it to started/, counts the attempt, puts a claim on
//      the worker's lease, and releases the lock,
//   4. ends the task in one transaction, which checks the claim and carries the user's writes
//      (end_machine.cc).
//
// A claim is a key that marks a task as running. Only the lock's holder adds claims, so their
// number cannot grow between steps 2 and 3, and the limit holds. When a worker dies, its claims
// expire with its lease. Step 2 finds started tasks without a claim, and queues them again.
//
// A worker's waiting take() calls form a group. Only one call, the leader, runs steps 1 to 3. Its
// step 3 also starts tasks for the other calls. A fence is a claim's create revision, so the leader
// first reserves their claims, each in a transaction of its own, unless `group_starts` is set.

#include "conclave/tasks/task_machine.h"

#include <algorithm>
#include <span>
#include <utility>
#include <variant>

#include "conclave/base/bytes.h"
#include "conclave/base/check.h"
#include "conclave/session/key_part.h"
#include "conclave/session/session_machine.h"
#include "conclave/store/expected_refusal.h"

namespace conclave::tasks {
namespace {

using session::WatchId;
using Kind = SearchResult::Kind;

// Watch ids below kFirstWatch are reserved for the lock's state machine.
constexpr std::uint32_t kFirstWatch = 2;
constexpr std::uint32_t kWatches = 4;
// Both branches of the start transaction (step 3) end with these reads for each task.
enum ReadOfTask : std::uint8_t { kReadClaim, kReadPlace, kReadTask, kReadPayload, kReadCheckpoint };
constexpr std::size_t kReadsOfStart = kReadCheckpoint + 1;
constexpr Duration kPauseAfterRefusedGroup = std::chrono::minutes(1);
constexpr Duration kLookOfTry = std::chrono::milliseconds(50);
constexpr Duration kLookUntilEmpty = std::chrono::milliseconds(500);

std::string slot_of(LeaseId lease, std::uint64_t nonce) {
  return hex(static_cast<std::uint64_t>(lease)) + "-" + hex(nonce);
}

// Hides the session's expiry from `lock_`. That is safe, because step 3 checks the lock's key.
Moment for_lock(Moment moment) {
  moment.valid_until = Instant::max();
  return moment;
}

}  // namespace

TaskMachine::TaskMachine(WorkerConfig worker, TakeConfig take, std::shared_ptr<AttemptState> state,
                         std::shared_ptr<Hints> hints, LeaseId lease, LeaseId lock_lease,
                         std::uint64_t nonce)
    : ClaimMachine("a task of " + worker.name, take.deadline),
      worker_(std::move(worker)),
      take_(take),
      state_(std::move(state)),
      hints_(std::move(hints)),
      keys_(state_->keys),
      lease_(lease),
      lock_lease_(lock_lease),
      claim_key_(keys_.claim(slot_of(lease, nonce))),
      lock_({.name = keys_.lock_name(),
             .value = worker_.owner.encode(),
             .lease = lock_lease,
             .nonce = nonce}),
      search_(keys_, *hints_, worker_.done_bounds, /*is_restrained=*/!take.only_if_free) {
  state_->slot = slot_of(lease, nonce);
  state_->lock_key = lock_.key();
}

// Step 1: take the queue's lock. This class drives the lock's state machine, `lock_`.
void TaskMachine::start(Moment moment) {
  phase_ = Phase::waiting;
  if (const std::optional<StartOutcome>& outcome = state_->start) {
    step_ = Step::start;
    is_start_in_doubt_ = outcome->is_in_doubt;
    lock_fence_ = outcome->lock_fence;
    return on_started(moment, outcome->reads);
  }
  if (!moment.session_valid()) return leave({Errc::session_lost, "the session is lost"});
  begin_first_attempt(moment.now);
  look_at_ = next_look(moment.now);
  lock_.start(for_lock(moment));
  follow_lock(moment);
}

void TaskMachine::follow_lock(Moment moment) {
  for (session::ClaimAction& action : lock_.take_actions()) {
    if (auto* request = std::get_if<session::SendTxn>(&action)) {
      lock_request_ = request->request;
      // A response with a lower revision than we have seen normally means that the store was
      // restored. Skip that check for the lock's reads, because a lagging member may answer them.
      seen_revision_ = is_read_only(request->txn) ? 0 : hints_->revision;
      send(moment.now, std::move(request->txn));
    } else if (auto* ended = std::get_if<session::Ended>(&action)) {
      on_lock_lost(std::move(ended->error));
    } else if (const auto* granted = std::get_if<session::Granted>(&action)) {
      lock_fence_ = granted->fence;
    } else {
      actions_.push_back(std::move(action));
    }
  }
  if (lock_.phase() != Phase::holding) return;
  // We hold the lock, so stop its state machine. Keep its key until we start a task or give up.
  lock_.release();
  for (session::ClaimAction& action : lock_.take_actions()) {
    if (auto* removal = std::get_if<session::RemoveKey>(&action)) {
      lock_removal_ = std::move(*removal);
    } else {
      actions_.push_back(std::move(action));
    }
  }
  step_ = Step::search;
  search(moment);
}

void TaskMachine::on_answer(Moment moment, const Result<TxnResult>& response) {
  if (!take_.only_if_free) {
    const bool is_outage = !response && machine::is_transient(response.error().code);
    hints_->outage = is_outage ? std::optional(response.error()) : std::nullopt;
  }
  if (const std::uint64_t request = std::exchange(lock_request_, 0)) {
    answered_ = response.has_value();
    if (!response) last_error_ = response.error();
    const bool went_back = response && response->revision < seen_revision_;
    if (response) hints_->revision = std::max(hints_->revision, response->revision);
    lock_.on_txn(for_lock(moment), request, response);
    follow_lock(moment);
    if (went_back && underway()) on_restore();
    return;
  }
  if (open_reservations_ > 0) {
    // Errors need no handling here, because the start fails if a reservation is missing.
    pending_ = --open_reservations_ > 0;
    return pending_ ? void() : send(moment.now, start_txn_);
  }
  if (!response) return on_request_failed(moment.now, response.error());
  answered_ = true;
  backoff_.reset();
  if (response->revision < seen_revision_) return on_restore();
  hints_->revision = std::max(hints_->revision, response->revision);
  switch (step_) {
    case Step::lock:
    case Step::search:
      return on_searched(moment, *response);
    case Step::tidy:
      return search(moment);
    case Step::start:
      return on_start_answered(moment, *response);
    case Step::hold:
      if (key_at(*response, 0).create_revision != state_->fence.revision)
        return on_claim_gone(moment);
      return watch_claim(response->revision);
  }
}

// Step 2: search for the next task, and wait if there is none.
void TaskMachine::search(Moment moment) {
  if (step_ == Step::tidy) step_ = Step::search;
  look_at_ = step_ == Step::lock ? next_look(moment.now) : Instant::max();
  Txn txn = search_.request(moment.wall_clock_ms);
  txn.success.emplace_back(Get{.key = lock_.key()});
  lock_request_ = 0;
  seen_revision_ = hints_->revision;
  send(moment.now, std::move(txn));
}

void TaskMachine::on_searched(Moment moment, const TxnResult& response) {
  SearchResult found = search_.read(response, moment.wall_clock_ms, moment.now);
  if (found.kind == Kind::read_again) return search(moment);
  if (found.kind != Kind::start && found.kind != Kind::tidy) end_first_attempt();
  if (leaves_without_task(found) || step_ == Step::lock) return;
  if (key_at(response, response.results.size() - 1).create_revision != lock_fence_.revision) {
    return take_again({Errc::not_held, "the queue's lock was lost"});
  }
  if (found.kind == Kind::start) return start_task(moment, std::move(found));
  if (found.kind == Kind::step_back)
    return take_again({Errc::would_block, "this worker pauses after failures"});
  if (found.kind != Kind::tidy) return wait_for_change(moment, response.revision, found);
  step_ = Step::tidy;
  send(moment.now, std::move(found.txn));
}

// To learn of new tasks without receiving their payloads, watch state/. Every add() writes there.
void TaskMachine::wait_for_change(Moment moment, std::int64_t revision, const SearchResult& found) {
  if (changed_revision_ > revision) return search(moment);
  look_at_ = next_look(moment.now);
  if (found.pause) look_at_ = std::min<Instant>(look_at_, moment.now + *found.pause);
  if (std::exchange(is_watching_, true)) return;
  std::uint32_t id = kFirstWatch;
  for (const std::string& key : {keys_.state(), keys_.claim(), keys_.retry(), lock_.key()}) {
    Watch watch = session::watch_of_key(key, revision);
    if (key.ends_with('/')) watch.range_end = prefix_end(key);
    actions_.emplace_back(session::StartWatch{WatchId{id++}, std::move(watch)});
  }
}

void TaskMachine::on_watch(Moment moment, WatchId watch, const WatchNotice& notice) {
  using Notice = WatchNotice::Kind;
  if (phase_ != Phase::waiting && phase_ != Phase::holding) return;
  if (notice.error.reason == ErrorReason::store_replaced) return on_restore();
  if (step_ == Step::lock) {
    lock_.on_watch(for_lock(moment), watch, notice);
    return follow_lock(moment);
  }
  if (!is_watching_ || notice.kind == Notice::created || notice.kind == Notice::progress) return;
  if (notice.kind != Notice::events) {
    // Events may have been missed, so read again.
    stop_watches();
    if (!pending_) retry(moment.now, notice.error);
    return;
  }
  if (step_ == Step::hold) return on_claim_gone(moment);
  changed_revision_ = std::max(changed_revision_, notice.revision);
  if (!pending_ && retry_at_ == Instant::max()) search(moment);
}

// Step 3: start the task, and release the lock.
//
// The transaction requires the lock's key, and both branches delete that key. So it can succeed
// only once, and is safe to resend. The claim key then shows whether an earlier try succeeded.
void TaskMachine::start_task(Moment moment, SearchResult found) {
  if (!moment.session_valid())
    return leave({Errc::session_lost, "the session ran out while waiting"});
  // The first operation must delete the lock's key. Our server recognizes a lock release by that
  // operation, and then lets the following writes share one disk sync.
  Txn& txn = start_txn_ = {.compares = std::move(found.txn.compares),
                           .success = {Delete{lock_.key()}},
                           .failure = {Delete{lock_.key()}}};
  txn.compares.push_back(created_at(lock_.key(), lock_fence_.revision));
  append(txn.success, std::move(found.txn.success));
  add_to_start(moment, *state_, std::move(found.tasks.front()));
  for (Record& task : std::span(found.tasks).subspan(1)) {
    const GroupMember member{hints_->group_nonces.back(), std::make_shared<AttemptState>(keys_)};
    hints_->group_nonces.pop_back();
    member.state->slot = slot_of(lease_, member.nonce);
    member.state->lock_key = lock_.key();
    add_to_start(moment, *member.state, std::move(task));
    state_->group.push_back(member);
  }
  txn.success.insert(txn.success.end(), txn.failure.begin() + 1, txn.failure.end());
  stop_watches();
  step_ = Step::start;
  look_at_ = Instant::max();
  if (state_->group.empty() || worker_.options.group_starts) return send(moment.now, txn);
  reserve_claims(moment.now);
}

// Creates an empty claim key for each group member. Until the tasks start, these keys use the
// lock's lease and expire with the lock, as an unused claim would hide a dead worker from the next
// search.
void TaskMachine::reserve_claims(Instant now) {
  using enum Compare::Target;
  for (const GroupMember& member : state_->group) {
    const std::string claim = keys_.claim(member.state->slot);
    send(now, {.compares = {created_at(lock_.key(), lock_fence_.revision)},
               .success = {Put{.key = claim, .lease = lock_lease_}}});
    start_txn_.compares.push_back(
        {claim, "", create_revision, Compare::Relation::greater, lock_fence_.revision});
    state_->unreserve.emplace_back(
        Txn{.compares = {absent(keys_.started(member.state->slot))}, .success = {Delete{claim}}});
    start_txn_.failure.insert(start_txn_.failure.begin() + 1, state_->unreserve.back());
  }
  // Give every reservation the last request's id, so that on_answer() gets every response.
  open_reservations_ = state_->group.size();
  for (session::ClaimAction& sent : std::span(actions_).last(open_reservations_))
    std::get<session::SendTxn>(sent).request = std::get<session::SendTxn>(actions_.back()).request;
}

// Avoids nested transactions, because etcd 3.4 does not check permissions inside them.
void TaskMachine::add_to_start(Moment moment, AttemptState& state, Record task) {
  ++task.attempts;
  task.slot = state.slot;
  task.worker = worker_.owner;
  task.worker.since_ms = moment.wall_clock_ms;
  task.retries = worker_.options.retries;
  task.retry_pause = worker_.options.retry_pause;
  state.record = task;

  const std::string place = keys_.started(task.slot);
  const std::string claim = keys_.claim(task.slot);
  start_txn_.compares.push_back(absent(place));
  append(start_txn_.success, move_to(keys_, task, place));
  start_txn_.success.emplace_back(Put{.key = claim, .value = task.id, .lease = lease_});
  append(start_txn_.failure, {Get{claim}, Get{place}, Get{keys_.task(task.id)},
                              Get{keys_.payload(task.id)}, Get{keys_.checkpoint(task.id)}});
}

void TaskMachine::on_start_answered(Moment moment, const TxnResult& response) {
  // If a delayed request may still recreate the lock's key, ask the session to clean that key up.
  if (lock_removal_ && lock_removal_->uncertain) actions_.emplace_back(*lock_removal_);
  lock_removal_.reset();
  state_->unreserve.clear();
  std::size_t next = response.results.size() - (1 + state_->group.size()) * kReadsOfStart;
  const auto next_reads = [&response, &next] {
    TxnResult reads{response.revision, response.succeeded, {}};
    while (reads.results.size() < kReadsOfStart)
      reads.results.emplace_back(read_at(response, next++));
    return reads;
  };
  const TxnResult own_reads = next_reads();
  for (const GroupMember& member : state_->group) {
    member.state->start = {next_reads(), is_start_in_doubt_, lock_fence_};
  }
  on_started(moment, own_reads);
}

void TaskMachine::on_started(Moment moment, const TxnResult& response) {
  const KeyValue& claim = key_at(response, kReadClaim);
  const KeyValue& place = key_at(response, kReadPlace);
  const KeyValue& task = key_at(response, kReadTask);
  const KeyValue& checkpoint = key_at(response, kReadCheckpoint);
  const bool is_ours =
      response.succeeded || (is_start_in_doubt_ && claim.create_revision > lock_fence_.revision);
  // Our previous task deleted `claim` and `place`. If either key exists, the store was restored.
  if (!is_ours && (claim.version != 0 || (place.version != 0 && !is_start_in_doubt_)))
    return on_restore();
  if (!is_ours) return take_again({Errc::mismatch, "the queue has changed"});
  state_->owes_release = !moment.session_valid();
  if (state_->owes_release) return leave({Errc::session_lost, "the session ran out while waiting"});

  state_->record = Record::of(task);
  state_->record_revision = task.mod_revision;
  state_->added_revision = task.create_revision;
  state_->payload = key_at(response, kReadPayload).value;
  if (checkpoint.version != 0) state_->checkpoint = checkpoint.value;
  state_->fence = {claim.create_revision};
  state_->granted_at = moment.now;
  phase_ = Phase::holding;
  step_ = Step::hold;
  // Start watching the claim only after 25 ms, so that short tasks need no watch.
  seen_revision_ = response.revision;
  retry_at_ = moment.now + session::kFastPathHold;
  actions_.emplace_back(session::Granted{state_->fence});
}

// An idle worker can hold the lock forever while it waits for a task. try_take(), a short timeout
// and `until_empty` must still return if there is no task, so they poll while they wait.
Instant TaskMachine::next_look(Instant now) const {
  if (take_.only_if_free || may_outlast_deadline()) return now + kLookOfTry;
  return take_.until_empty ? now + kLookUntilEmpty : Instant::max();
}

bool TaskMachine::leaves_without_task(const SearchResult& found) {
  if (take_.until_empty && found.kind == Kind::empty) {
    leave({Errc::not_found, "the queue " + worker_.name + " has no task left"});
  } else if (take_.only_if_free && (found.kind == Kind::empty || found.kind == Kind::wait)) {
    leave({Errc::would_block, "no task of " + worker_.name + " can start now"});
  }
  return !underway();
}

Instant TaskMachine::timer() const {
  CONCLAVE_CHECK(phase_ != Phase::holding || !lock_removal_, "a task's holder has left the lock");
  CONCLAVE_CHECK(step_ >= Step::start || (!is_start_in_doubt_ && state_->group.empty()),
                 "only step 3 starts tasks");
  if (!underway()) return ClaimMachine::timer();
  return std::min({ClaimMachine::timer(), look_at_, lock_.timer()});
}

void TaskMachine::on_timer(Moment moment) {
  if (phase_ == Phase::holding && moment.now >= retry_at_) {
    retry_at_ = Instant::max();
    if (!has_watched_claim_) return watch_claim(seen_revision_);
    seen_revision_ = hints_->revision;
    return send(moment.now, {.success = {Get{claim_key_}}});
  }
  if (!underway()) return;
  if (has_timed_out(moment.now)) return leave(timeout_error());
  if (step_ == Step::lock) {
    lock_.on_timer(for_lock(moment));
    follow_lock(moment);
  }
  if (!underway() || moment.now < std::min(retry_at_, look_at_)) return;
  if (step_ == Step::start) return send(moment.now, start_txn_);
  if (!pending_) return search(moment);
  look_at_ = next_look(moment.now);
}

void TaskMachine::on_request_failed(Instant now, const Error& error) {
  const bool is_full = machine::is_store_full(error);
  const bool is_transient = machine::is_transient(error.code);
  if (step_ == Step::start && (is_full || is_transient) && machine::may_have_been_applied(error)) {
    is_start_in_doubt_ = true;
  }
  if (is_transient || step_ == Step::hold) return retry(now, error);
  // The Txn may have had too many operations. For a while, start only one task per transaction.
  if (!is_full && !state_->group.empty()) {
    expect_refusal();
    hints_->no_groups_until = now + kPauseAfterRefusedGroup;
    return take_again(error);
  }
  if (is_full) return take_again(error);
  leave(error.code == Errc::not_found ? Error{Errc::session_lost, error.message} : error);
}

void TaskMachine::on_lock_lost(Error error) {
  if (error.reason == ErrorReason::store_replaced) return on_restore();
  if (error.code == Errc::session_lost)
    return take_again(std::move(error), Recovery::reopen_lock_session);
  const bool is_transient = error.code == Errc::not_held || machine::is_store_full(error);
  is_transient ? take_again(std::move(error)) : leave(std::move(error));
}

void TaskMachine::watch_claim(std::int64_t revision) {
  is_watching_ = has_watched_claim_ = true;
  Watch watch = session::watch_of_key(claim_key_, revision);
  watch.no_put = true;
  actions_.emplace_back(session::StartWatch{WatchId{kFirstWatch}, std::move(watch)});
}

void TaskMachine::on_claim_gone(Moment moment) {
  stop_watches();
  // Our own finish(), fail() or put_back() may have deleted the claim. Check again later.
  if (state_->is_ending) {
    retry_at_ = moment.now + machine::kRequestTimeout / 10;
    return;
  }
  if (!moment.session_valid()) return lose(session::overdue_renewal_error());
  lose({Errc::not_held, "somebody has removed the task " + state_->record.id + ", or its claim"});
}

void TaskMachine::on_restore() {
  state_->recovery = Recovery::close_sessions;
  on_session_lost(session::store_went_back_error());
}

void TaskMachine::on_session_lost(const Error& reason) {
  if (phase_ == Phase::holding) return lose(reason);
  if (underway()) leave({Errc::session_lost, reason.message, reason.reason});
  phase_ = Phase::ended;
}

// The claim is gone but this worker has not died, so do not count the attempt against the task.
void TaskMachine::lose(Error reason) {
  phase_ = Phase::ended;
  state_->owes_release = true;
  stop_watches();
  actions_.emplace_back(session::ClaimLost{std::move(reason)});
}

// Deletes the claim of an unfinished attempt. The next search then treats the worker as dead.
void TaskMachine::release() {
  if (phase_ != Phase::holding) return;
  phase_ = Phase::ended;
  stop_watches();
  if (state_->has_ended || state_->owes_release) return;
  actions_.emplace_back(session::RemoveKey{claim_key_, state_->fence.revision});
}

void TaskMachine::take_again(Error error, Recovery recovery) {
  state_->recovery = recovery;
  leave(std::move(error));
}

void TaskMachine::leave(Error error) {
  if (step_ == Step::start && (pending_ || is_start_in_doubt_ || !state_->unreserve.empty())) {
    state_->owes_release = true;
    if (lock_removal_) lock_removal_->with = state_->unreserve;
    for (const GroupMember& member : state_->group) {
      member.state->unreserve = state_->unreserve;
      if (!member.state->start) member.state->owes_release = true;
    }
  }
  lock_.cancel();
  stop_lock();
  if (auto removal = std::exchange(lock_removal_, std::nullopt))
    actions_.emplace_back(*std::move(removal));
  stop_watches();
  phase_ = lock_.phase() == Phase::abandoned ? Phase::abandoned : Phase::ended;
  actions_.emplace_back(session::Ended{std::move(error)});
}

void TaskMachine::settle_abandoned(const Result<TxnResult>& response) {
  lock_.on_txn({}, lock_request_, response);
  stop_lock();
}

void TaskMachine::stop_lock() {
  for (session::ClaimAction& action : lock_.take_actions()) {
    if (!std::holds_alternative<session::Ended>(action)) actions_.push_back(std::move(action));
  }
}

void TaskMachine::stop_watches() {
  if (!std::exchange(is_watching_, false)) return;
  for (std::uint32_t id = kFirstWatch; id < kFirstWatch + kWatches; ++id) {
    actions_.emplace_back(session::StopWatch{WatchId{id}});
  }
}

// Lists the claim keys that the session must not delete. Our own claim key is listed only once we
// try to start a task. If the key exists before that, it is left over from an earlier task.
void TaskMachine::list_keys(session::KeySet& keys) const {
  if (step_ == Step::start || step_ == Step::hold) keys.insert(claim_key_);
  for (const GroupMember& member : state_->group) keys.insert(keys_.claim(member.state->slot));
}

// Our key names can be reused only if no task refers to them and no delayed request can write them.
bool TaskMachine::ended_cleanly() const {
  const bool is_slot_free = step_ == Step::hold ? state_->has_ended.load() : step_ != Step::start;
  return phase_ == Phase::ended && is_slot_free && !is_start_in_doubt_ &&
         state_->recovery == Recovery::none && !state_->owes_release &&
         (state_->start || lock_.ended_cleanly());
}

}  // namespace conclave::tasks
