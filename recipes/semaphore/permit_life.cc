#include <algorithm>
#include <chrono>
#include <utility>
#include <variant>

#include "conclave/base/bytes.h"
#include "conclave/semaphore/permit_machine.h"
#include "conclave/semaphore/planted_bugs.h"
#include "conclave/session/session_machine.h"

// How a PermitMachine sleeps and wakes, holds, and leaves.

namespace conclave::semaphore {

using machine::StartWatch;
using machine::StopWatch;
using session::ClaimLost;
using session::Ended;
using session::Granted;
using session::Moment;
using session::RemoveKey;
using session::Waiting;
using session::WatchId;

namespace {

constexpr Duration kUnwatchedLimit = std::chrono::milliseconds(100);
constexpr std::int64_t kShortQueueWaiters = 3;
// etcd serves a watch that begins in the past up to 100 ms late. So the first waiter gives it only
// this long, and then reads and follows a kept one.
constexpr Duration kPatienceWithPast = std::chrono::milliseconds(2);

}  // namespace

void PermitMachine::watch(WatchId id, Watch watch, std::int64_t after) {
  std::string& watched = watched_[id];
  // Keep an existing watch on this key: it has missed no events.
  if (watched == watch.key) return;
  watched = watch.key;
  watch.start_revision = after + 1;
  watch.seen_revision = after;
  actions_.emplace_back(StartWatch{id, std::move(watch)});
}

void PermitMachine::stop_watch(WatchId id) {
  if (watched_.erase(id) > 0) actions_.emplace_back(StopWatch{id});
}

void PermitMachine::watch_ahead(const Obstacle& obstacle, const Reading& seen) {
  if (obstacle.first.empty()) return stop_watch(kAhead);
  Watch ahead{.key = obstacle.first, .range_end = obstacle.end, .no_put = true};
  in_long_queue_ |= seen.older_count > kShortQueueWaiters;
  // In a long queue a kept watch would bring every release until this session is first again.
  if (settled_ || in_long_queue_) return watch(kAhead, std::move(ahead), seen.revision);
  stop_watch(kAhead);
  following_ = true;
  actions_.emplace_back(session::Follow{std::move(ahead), seen.revision});
}

void PermitMachine::settle(Instant now) {
  settled_ = true;
  settle_at_ = Instant::max();
  if (phase_ == Phase::holding) {
    return watch(kOwnKey, {.key = requests_.holder_key()}, seen_revision_);
  }
  // The next reading starts the watches.
  if (!pending_ && retry_at_ == Instant::max()) look(now);
}

void PermitMachine::sleep(Instant now, const Reading& seen, const Obstacle& obstacle) {
  if (config_.only_if_free) {
    return leave({Errc::would_block, config_.demand.name + " " + obstacle.why});
  }
  config_.terms->store_full = false;
  if (woken_revision_ > seen.revision) return look(now);
  // A new limit, unlike a deleted key of its own, may be what it waits for.
  if (obstacle.limit && !settled_) settle_at_ = std::min(settle_at_, now + kUnwatchedLimit);
  watch_ahead(obstacle, seen);
  const std::string& own = level_ == Level::zone ? requests_.zone_key() : requests_.gate_key();
  if (level_ != Level::outside && settled_) watch(kOwnKey, {.key = own}, seen.revision);
  if (late_gate_ && level_ == Level::zone) {
    watch(kLateGate, {.key = requests_.gate_key()}, seen.revision);
  } else {
    stop_watch(kLateGate);
  }
  if (obstacle.limit && settled_ && !CONCLAVE_PLANTED(sleep_through_new_limit)) {
    watch(kLimit, {.key = requests_.keys().limit}, seen.revision);
  } else {
    stop_watch(kLimit);
  }
  // Only the first of a queue has read the timers, and it counts those that run out.
  if (settled_ && !seen.timers.empty() && overdue_at_ != Instant::max()) {
    const std::string& timers = requests_.keys().timers;
    watch(kTimers, {.key = timers, .range_end = prefix_end(timers), .no_put = true}, seen.revision);
  } else {
    stop_watch(kTimers);
  }
  const std::string reported = obstacle.why + obstacle.first;
  if (reported != std::exchange(obstacle_, reported)) {
    actions_.emplace_back(Waiting{obstacle.first, /*far=*/!obstacle.limit});
  }
}

void PermitMachine::on_watch(Moment moment, WatchId id, const WatchNotice& notice) {
  if (!underway() && phase_ != Phase::holding) return;
  const bool followed = id == session::kFollowed;
  if (followed && !following_) return;
  switch (notice.kind) {
    case WatchNotice::Kind::created:
      // A kept watch that began after the reading may have missed the release.
      if (followed && notice.revision > seen_revision_) break;
      if (id == kAhead && full_ && !settled_ && notice.revision > seen_revision_) {
        in_long_queue_ = false;
        retry_at_ = moment.now + kPatienceWithPast;
      }
      return;
    case WatchNotice::Kind::progress:
      return;
    case WatchNotice::Kind::events:
      // The last read already included this change.
      if (notice.revision <= seen_revision_) return;
      woken_revision_ = std::max(woken_revision_, notice.revision);
      if (admit_on_events(moment, notice.events)) return;
      break;
    case WatchNotice::Kind::compacted:
      stop_watch(id);
      break;
    case WatchNotice::Kind::failed:
      stop_watch(id);
      if (!pending_) retry(moment.now, notice.error);
      return;
  }
  if (!pending_) look(moment.now);
}

void PermitMachine::grant(Moment moment, std::int64_t create_revision, std::int64_t revision) {
  create_revision_ = create_revision;
  queued_ = false;  // the admission has removed those keys
  if (!moment.session_valid()) {
    return leave({Errc::session_lost, "the session ran out while waiting"});
  }
  phase_ = Phase::holding;
  overdue_at_ = Instant::max();
  seen_revision_ = revision;
  for (const WatchId id : {kAhead, kOwnKey, kLimit, kLateGate, kTimers}) stop_watch(id);
  settle_at_ = moment.now + session::kFastPathHold;
  actions_.emplace_back(Granted{{create_revision}});
}

void PermitMachine::on_holder_read(Moment moment, const Result<TxnResult>& answer) {
  const Instant now = moment.now;
  if (!answer) return retry(now, answer.error());
  const GetResult* own =
      answer->results.empty() ? nullptr : std::get_if<GetResult>(&answer->results.front());
  if (own == nullptr) return;
  seen_revision_ = answer->revision;
  const std::string& key = requests_.holder_key();
  if (own->kvs.empty() || own->kvs.front().create_revision != create_revision_) {
    // A process that was paused may see this before the session notices that its lease has expired.
    if (!config_.demand.durable && !moment.session_valid()) {
      return on_session_lost(session::overdue_renewal_error());
    }
    return holder_gone("somebody else has deleted " + key);
  }
  if (own->kvs.front().lease != (config_.demand.durable ? 0 : config_.lease)) {
    actions_.emplace_back(removal_of_holder(RunEnd::unfinished));
    return holder_gone("somebody else has overwritten " + key);
  }
  if (woken_revision_ > answer->revision) return look(now);
  watch(kOwnKey, {.key = key}, answer->revision);
}

void PermitMachine::holder_gone(const std::string& what) {
  phase_ = Phase::ended;
  stop_watch(kOwnKey);
  if (late_holder_ || late_entry_ || late_gate_) remove_own_keys();
  actions_.emplace_back(ClaimLost{{Errc::not_held, what}});
}

void PermitMachine::on_session_lost(const Error& reason) {
  const Error error{Errc::session_lost, reason.message, reason.reason};
  if (phase_ == Phase::holding) {
    if (config_.demand.durable) return;
    phase_ = Phase::ended;
    stop_watch(kOwnKey);
    actions_.emplace_back(ClaimLost{error});
    return;
  }
  if (underway()) return end(error);
  // The store deletes the keys when the lease ends.
  phase_ = Phase::ended;
}

void PermitMachine::release() {
  if (phase_ != Phase::holding) return;
  phase_ = Phase::ended;
  stop_watch(kOwnKey);
  actions_.emplace_back(removal_of_holder(config_.terms->run_end));
  late_holder_ = false;
  create_revision_ = 0;
  remove_own_keys();
}

void PermitMachine::leave(Error error) {
  // An in-flight write may create a key. Wait for its response to learn which keys to remove.
  if (pending_ && asked_ != Asked::look) {
    end(std::move(error));
    phase_ = Phase::abandoned;
    return;
  }
  remove_own_keys();
  end(std::move(error));
}

void PermitMachine::settle_abandoned(const Result<TxnResult>& answer) {
  if (!answer) {
    note_unanswered(answer.error());
  } else if (answer->succeeded) {
    if (asked_for_permit()) create_revision_ = answer->revision;
    queued_ = !asked_for_permit();
  }
  remove_own_keys();
}

void PermitMachine::remove_own_keys() {
  if (CONCLAVE_PLANTED(leave_keys)) return;
  // Keep a durable permit that an earlier process held.
  if (!config_.terms->taken_over_from && (create_revision_ != 0 || late_holder_)) {
    actions_.emplace_back(removal_of_holder(RunEnd::unused));
  }
  const bool zoned = !requests_.zone_key().empty();
  if (zoned) remove_key(requests_.zone_key(), late_entry_);
  remove_key(requests_.gate_key(), zoned ? late_gate_ : late_entry_);
}

void PermitMachine::remove_key(const std::string& key, bool late) {
  if (!queued_ && !late) return;
  actions_.emplace_back(
      RemoveKey{.key = key, .uncertain = late && !CONCLAVE_PLANTED(forget_late_requests)});
}

RemoveKey PermitMachine::removal_of_holder(RunEnd run_end) const {
  const bool late = late_holder_ && !CONCLAVE_PLANTED(forget_late_requests);
  const bool durable = config_.demand.durable;
  RemoveKey removal{.key = requests_.holder_key(),
                    .create_revision = create_revision_,
                    .uncertain = late && !durable,
                    .outlives_session = durable,
                    .prerequisite = late && durable ? requests_.gate_key() : ""};
  if (!requests_.receipt_key().empty()) {
    removal.with.emplace_back(Delete{.key = requests_.receipt_key()});
  }
  const PermitTerms& terms = *config_.terms;
  const std::string timer = requests_.keys().timer(config_.demand.id);
  if (has_run_ && run_end == RunEnd::unused && earlier_run_) {
    removal.with.emplace_back(Put{.key = terms.run_key, .value = earlier_run_->encode()});
  } else if (has_run_ && run_end != RunEnd::unfinished) {
    Txn in_time{.compares = {exists(timer)}};
    auto& deletes = run_end == RunEnd::finished_if_in_time ? in_time.success : removal.with;
    for (const std::string& key : {terms.run_key, terms.checkpoint_key}) {
      if (!key.empty()) deletes.emplace_back(Delete{.key = key});
    }
    if (!in_time.success.empty()) removal.with.emplace_back(std::move(in_time));
  }
  if (!terms.own.timer.empty()) removal.with.emplace_back(Delete{.key = timer, .prev_kv = true});
  return removal;
}

void PermitMachine::end(Error error) {
  phase_ = Phase::ended;
  retry_at_ = Instant::max();
  stop_following();
  for (const WatchId id : {kAhead, kOwnKey, kLimit, kLateGate, kTimers}) stop_watch(id);
  overdue_at_ = Instant::max();
  actions_.emplace_back(Ended{std::move(error)});
}

void PermitMachine::on_timer(Moment moment) {
  if (underway() && moment.now >= config_.deadline) {
    const bool is_full = config_.terms->store_full && machine::is_store_full(last_error_);
    return leave(is_full ? last_error_ : timeout_error());
  }
  if (moment.now >= settle_at_ && (underway() || phase_ == Phase::holding)) settle(moment.now);
  if (pending_ || moment.now < std::min(retry_at_, overdue_at_)) return;
  overdue_at_ = Instant::max();
  if (underway() || phase_ == Phase::holding) look(moment.now);
}

Instant PermitMachine::timer() const {
  return std::min(ClaimMachine::timer(), underway() ? overdue_at_ : Instant::max());
}

}  // namespace conclave::semaphore
