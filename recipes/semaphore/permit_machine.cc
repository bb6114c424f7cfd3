#include "conclave/semaphore/permit_machine.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <variant>

#include "conclave/base/bytes.h"
#include "conclave/base/check.h"
#include "conclave/semaphore/planted_bugs.h"
#include "conclave/session/session_machine.h"

namespace conclave::semaphore {

using machine::is_transient;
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

constexpr Duration kRetryWhileFull = std::chrono::seconds(1);
constexpr Duration kShortestLease = std::chrono::seconds(1);
constexpr std::size_t kMostLeftHolders = 32;
constexpr Duration kUnwatchedLimit = std::chrono::milliseconds(100);
constexpr std::int64_t kShortQueueWaiters = 3;
// etcd serves a watch that begins in the past up to 100 ms late. So the first waiter gives it only
// this long, and then reads and follows a kept one.
constexpr Duration kPatienceWithPast = std::chrono::milliseconds(2);

// How long a try waits behind a queue that does not move. Those further back wait longer, so that
// they do not all compete for the same admission.
Duration patience_behind(std::size_t waiters) {
  return std::chrono::milliseconds(std::min<std::size_t>(500 + 50 * waiters, 2000));
}

bool has_room_after_waiters(const StoredLimit& limit, const Reading& seen, const Demand& demand) {
  if (limit.frozen || (!seen.first && CONCLAVE_PLANTED(refuse_behind_waiters))) return false;
  std::vector<Holder> holders = seen.holders;
  for (const auto& [ticket, waiter] : seen.ahead) holders.push_back(waiter);
  return has_room(limit, holders, demand) && zone_has_room(limit, holders, demand);
}

std::int64_t to_ms(Duration duration) {
  return std::chrono::duration_cast<std::chrono::milliseconds>(duration).count();
}

// A transaction that also reads the state does so in its last operation.
const TxnResult* look_within(const TxnResult& answer) {
  return answer.results.empty() ? nullptr : std::get_if<TxnResult>(&answer.results.back());
}

}  // namespace

std::shared_ptr<session::Claim> make_permit(std::shared_ptr<session::SessionCore> session,
                                            PermitConfig config) {
  return std::make_shared<session::Claim>(
      std::move(session), [config = std::move(config)](LeaseId lease, std::uint64_t nonce) mutable {
        config.lease = lease;
        config.nonce = nonce;
        return std::make_unique<PermitMachine>(config);
      });
}

PermitMachine::PermitMachine(PermitConfig config)
    : ClaimMachine(config.demand.name, config.deadline),
      config_(std::move(config)),
      requests_(config_.demand, config_.lease, config_.nonce, config_.only_if_free) {
  PermitTerms& terms = *config_.terms;
  const std::string& id = config_.demand.id;
  terms.demand = config_.demand;
  terms.ticket_end = "-" + hex(config_.nonce);
  terms.run_key = requests_.keys().run(requests_.run_id());
  if (!id.empty()) terms.checkpoint_key = requests_.keys().checkpoint(id);
}

void PermitMachine::start(Moment moment) {
  CONCLAVE_CHECK(phase_ == Phase::idle, "a permit is asked for once");
  if (!moment.session_valid()) return end({Errc::session_lost, "the session is lost"});
  phase_ = Phase::entering;
  if (!config_.only_if_free) settle_at_ = moment.now + session::kFastPathWait;
  look(moment.now);
}

void PermitMachine::ask(Instant now, Asked asked, Txn txn) {
  overdue_at_ = Instant::max();  // recomputed from the response
  full_.reset();
  stop_following();
  asked_ = asked;
  send(now, std::move(txn));
}

void PermitMachine::look(Instant now) {
  if (phase_ == Phase::holding) return ask(now, Asked::holder, requests_.look_at_holder());
  ask(now, Asked::look, requests_.look(level_));
}

void PermitMachine::wait_for_room(Instant now, const Error& error) {
  if (!queued_ || config_.only_if_free) return leave(error);
  retry(now, error);
  // The read before each attempt succeeds, so the backoff would stay at its shortest.
  retry_at_ = std::max(retry_at_, now + kRetryWhileFull);
  if (config_.terms->store_full.exchange(true)) return;
  obstacle_.clear();
  actions_.emplace_back(Waiting{});
}

Holder PermitMachine::new_holder(const Reading& seen, std::int64_t since_ms,
                                 std::int64_t now_ms) const {
  const Demand& demand = config_.demand;
  Holder own{.weight = demand.weight,
             .slot = free_slot(seen.holders),
             .info = demand.info,
             .pin = demand.pin,
             .pinned_ms = std::max(now_ms, seen.latest_pin_ms + 1)};
  own.info.since_ms = since_ms;
  if (config_.hold_for != Duration::zero()) own.deadline_ms = since_ms + to_ms(config_.hold_for);
  if (config_.hold_for >= kShortestLease && !CONCLAVE_PLANTED(deadline_by_wall_clock)) {
    own.timer = requests_.keys().timer(demand.id);
  }
  return own;
}

// An operator may change the limit while we wait. So once the user's limit has matched the stored
// one, the machine stops comparing them.
Result<StoredLimit> PermitMachine::limit_in_force(const Reading& seen) {
  std::optional<SemaphoreLimit>& known = config_.demand.limit;
  if (agreed_ && seen.limit) known = seen.limit->limit;
  Result<StoredLimit> limit = limit_for(config_.demand, seen.limit);
  if (limit && seen.limit) {
    agreed_ = true;
    known = seen.limit->limit;
  }
  return limit;
}

bool PermitMachine::asked_for_permit() const {
  return asked_ == Asked::admission_at_once || asked_ == Asked::admission ||
         asked_ == Asked::takeover;
}

void PermitMachine::note_unanswered(const Error& error) {
  if (error.code == Errc::unavailable) return;
  late_holder_ |= asked_for_permit();
  late_entry_ |= asked_ == Asked::entry;
  late_gate_ |= asked_ == Asked::gate;
}

void PermitMachine::on_answer(Moment moment, const Result<TxnResult>& answer) {
  if (phase_ == Phase::holding) return on_holder_read(moment, answer);
  if (!answer) {
    const Error& error = answer.error();
    if (is_transient(error.code)) {
      note_unanswered(error);
      return retry(moment.now, error);
    }
    if (machine::is_store_full(error)) {
      note_unanswered(error);
      return wait_for_room(moment.now, error);
    }
    // In these transactions not_found can only mean that the lease is gone.
    const bool lease_gone = error.code == Errc::not_found;
    return leave(lease_gone ? Error{Errc::session_lost, error.message} : error);
  }
  answered_ = true;
  backoff_.reset();
  if (asked_for_permit() && answer->succeeded) {
    return grant(moment, answer->revision, answer->revision);
  }
  const TxnResult* seen = asked_ == Asked::look ? &*answer : look_within(*answer);
  if (seen == nullptr) return leave(session::malformed_answer());
  Result<Reading> reading = requests_.read(level_, *seen, answer->revision);
  if (!reading) return leave(reading.error());
  timers_.observe(reading->timers, moment.now);
  for (Holder& holder : reading->holders) holder.timer_running = timers_.is_running(holder.timer);
  on_reading(moment, *reading);
}

void PermitMachine::on_reading(Moment moment, const Reading& seen) {
  phase_ = Phase::waiting;
  const bool went_back = seen.revision < std::exchange(seen_revision_, seen.revision);
  // One of our admission requests, not necessarily the latest, succeeded but its response was lost.
  if (seen.own_holder && !CONCLAVE_PLANTED(forget_own_permit)) {
    config_.terms->own = *seen.own_holder;
    return grant(moment, seen.own_holder->create_revision, seen.revision);
  }
  if (level_ == Level::outside) return decide_outside(moment, seen);
  if (seen.own_zone == 0 && seen.own_gate == 0) {
    if (queued_ && went_back) return leave({Errc::session_lost, "the store was wiped or restored"});
    if (queued_) return own_keys_gone(moment);
    return ask(moment.now, Asked::entry, requests_.enter());
  }
  queued_ = true;
  const Level level = seen.own_gate != 0 ? Level::gate : Level::zone;
  if (level != std::exchange(level_, level)) return look(moment.now);
  if (!seen.first && !config_.only_if_free && !CONCLAVE_PLANTED(overtake_at_gate)) {
    return sleep(moment.now, seen, {.why = "is taken", .first = seen.older});
  }
  const Result<StoredLimit> limit = limit_in_force(seen);
  if (!limit) return leave(limit.error());
  if (!seen.ahead.empty() && try_behind_others(moment.now, seen, *limit)) return;
  if (level_ == Level::zone) return decide_in_zone(moment, seen, *limit);
  return decide_at_gate(moment, seen, *limit);
}

bool PermitMachine::try_behind_others(Instant now, const Reading& seen, const StoredLimit& limit) {
  if (!has_room_after_waiters(limit, seen, config_.demand)) {
    refuse_try(limit);
    return true;
  }
  const std::string& oldest = seen.ahead.rbegin()->first;
  if (std::exchange(oldest_ticket_, oldest) != oldest) oldest_since_ = now;
  overdue_at_ = oldest_since_ + patience_behind(seen.ahead.size());
  if (now >= overdue_at_) return false;
  if (woken_revision_ > seen.revision) {
    look(now);
  } else {
    watch_ahead({.why = {}, .first = seen.older}, seen);
  }
  return true;
}

void PermitMachine::refuse_try(const StoredLimit& limit) {
  leave({Errc::would_block, config_.demand.name + (limit.frozen ? " is frozen" : " is full")});
}

void PermitMachine::decide_outside(Moment moment, const Reading& seen) {
  const Demand& demand = config_.demand;
  const Holder* other = holder_of_id(seen.holders, demand.id);
  // A durable holder is admitted already, whatever the limit is now.
  if (other != nullptr && other->durable) return take_up(moment, seen, *other);
  const Result<StoredLimit> limit = limit_in_force(seen);
  if (!limit) return leave(limit.error());
  if (other != nullptr) {
    // The holder may be an earlier process of the same job, which has died.
    return sleep(moment.now, seen,
                 {.why = "lets " + demand.id + " in already", .first = other->key});
  }
  requests_.draw_ticket(seen.revision);
  config_.terms->ticket_revision = seen.revision;
  const bool to_count = seen.first && limit->limit.failure_budget > 0 &&
                        !uncounted_failures(seen, moment.wall_clock_ms).empty();
  const bool room = has_room_after_waiters(*limit, seen, demand);
  if (config_.only_if_free && !room && !to_count) return refuse_try(*limit);
  // Another contender won the race, so join the queue. If all losers retried, every admission would
  // cost each of them a request.
  const bool crowded = !seen.first || asked_ == Asked::admission_at_once;
  // Durable permits and counted runs have no lease. We write them only under a compare on a leased
  // key, so the contender must queue first.
  if (room && !to_count && !demand.durable && !crowded) return admit(moment, seen, *limit);
  level_ = requests_.entry_level();
  ask(moment.now, Asked::entry, requests_.enter());
}

bool PermitMachine::count_failures(Moment moment, const Reading& seen, const StoredLimit& limit,
                                   const Picture& picture) {
  overdue_at_ = Instant::max();
  if (limit.limit.failure_budget == 0) return false;
  const std::int64_t now_ms = moment.wall_clock_ms;
  const std::vector<Run> failures = uncounted_failures(picture, now_ms);
  if (!failures.empty()) {
    ask(moment.now, Asked::place, requests_.count(level_, seen, limit, failures));
    return true;
  }
  overdue_at_ = timers_.next_end();
  if (const auto next = next_deadline_ms(picture, now_ms)) {
    overdue_at_ =
        std::min<Instant>(overdue_at_, moment.now + std::chrono::milliseconds(*next - now_ms));
  }
  return false;
}

void PermitMachine::decide_in_zone(Moment moment, const Reading& seen, const StoredLimit& limit) {
  if (!zone_has_room(limit, seen.holders, config_.demand)) {
    // Nobody may stand at the gate to count a holder of this zone before it finishes.
    const auto overdue = [&](const Holder& each) { return each.is_overdue(moment.wall_clock_ms); };
    if (limit.limit.failure_budget > 0 && !requests_.reads_runs_in_zone() &&
        std::ranges::any_of(seen.holders, overdue)) {
      requests_.read_runs_in_zone();
      return look(moment.now);
    }
    Picture zone{limit, seen.holders, seen.runs};
    std::erase_if(zone.runs,
                  [&](const Run& run) { return holder_of_id(seen.holders, run.id) == nullptr; });
    if (count_failures(moment, seen, limit, zone)) return;
    const std::string holders = requests_.keys().zone_holders(config_.demand.zone);
    return sleep(moment.now, seen,
                 {.why = "is full in zone " + config_.demand.zone,
                  .first = holders,
                  .end = prefix_end(holders),
                  .limit = true});
  }
  level_ = Level::gate;
  ask(moment.now, Asked::gate, requests_.go_to_gate(seen));
}

void PermitMachine::decide_at_gate(Moment moment, const Reading& seen, const StoredLimit& limit) {
  const Demand& demand = config_.demand;
  if (holder_of_id(seen.holders, demand.id) != nullptr) {
    return leave({Errc::would_block, demand.id + " has got a permit of " + demand.name +
                                         " for another process meanwhile"});
  }
  if (count_failures(moment, seen, limit, seen)) return;
  if (limit.frozen) {
    return sleep(moment.now, seen, {.why = "is frozen", .first = {}, .limit = true});
  }
  if (!zone_has_room(limit, seen.holders, demand) && !CONCLAVE_PLANTED(zone_checked_once)) {
    level_ = Level::zone;
    return ask(moment.now, Asked::place, requests_.leave_gate(seen));
  }
  if (!has_room(limit, seen.holders, demand)) {
    const std::string& holders = requests_.keys().holders;
    // A holder that has gone may have failed, and only a read shows that.
    if (limit.limit.failure_budget == 0 || CONCLAVE_PLANTED(admit_before_counting)) full_ = seen;
    return sleep(moment.now, seen,
                 {.why = "is full", .first = holders, .end = prefix_end(holders), .limit = true});
  }
  admit(moment, seen, limit);
}

bool PermitMachine::admit_on_events(Moment moment, const std::vector<Event>& events) {
  std::optional<Reading> seen = std::exchange(full_, std::nullopt);
  // Stores allow 128 compares in a transaction.
  if (!seen || !seen->limit || events.size() > kMostLeftHolders) return false;
  const StoredLimit limit = *seen->limit;
  std::vector<std::string> left;
  for (const Event& event : events) {
    const auto holder = std::ranges::find(seen->holders, event.kv.key, &Holder::key);
    if (event.type != Event::Type::erase || holder == seen->holders.end()) continue;
    left.push_back(holder->key);
    seen->holders.erase(holder);
  }
  if (!has_room(limit, seen->holders, config_.demand)) return false;
  admit(moment, *seen, limit, left);
  return true;
}

void PermitMachine::admit(Moment moment, const Reading& seen, const StoredLimit& limit,
                          const std::vector<std::string>& left) {
  has_run_ = !config_.demand.id.empty() || limit.limit.failure_budget > 0;
  const auto earlier = std::ranges::find(seen.runs, requests_.run_id(), &Run::id);
  earlier_run_.reset();
  if (earlier != seen.runs.end()) earlier_run_ = *earlier;
  config_.terms->taken_up = earlier_run_.has_value();
  config_.terms->taken_over_from.reset();  // that permit is gone
  Holder own = new_holder(seen, moment.wall_clock_ms, moment.wall_clock_ms);
  if (config_.demand.transient && limit.mod_revision == 0) own.transient_limit = limit.encode();
  config_.terms->own = own;
  if (level_ == Level::outside) {
    return ask(moment.now, Asked::admission_at_once, requests_.admit_at_once(seen, limit, own));
  }
  ask(moment.now, Asked::admission,
      left.empty() ? requests_.admit(seen, limit, own)
                   : requests_.admit_after(left, seen, limit, own));
}

void PermitMachine::take_up(Moment moment, const Reading& seen, const Holder& earlier) {
  const Demand& demand = config_.demand;
  const auto refuse = [&](const std::string& what, const std::string& remedy) {
    leave({Errc::invalid_argument, what + ": " + remedy + ", or release the permit first"});
  };
  if (!demand.durable) {
    return refuse("id " + demand.id + " holds a durable permit of " + demand.name,
                  "ask for a durable one to take it up");
  }
  if (const Result<void> ours = check_pin(demand, earlier.pin, earlier.info); !ours) {
    return leave(ours.error());
  }
  if (earlier.zone != demand.zone) {
    const auto zone_text = [](const std::string& zone) { return zone.empty() ? "none" : zone; };
    return refuse("zone of " + demand.id + " is " + zone_text(demand.zone) +
                      ", but it holds a durable permit of " + demand.name + " in " +
                      zone_text(earlier.zone),
                  "ask with that zone");
  }
  has_run_ = true;
  config_.terms->taken_up = true;
  config_.terms->taken_over_from = earlier.info;
  // The deadline counts from the first holder's start, so that repeated reboots cannot extend it.
  Holder own = new_holder(seen, earlier.info.since_ms, moment.wall_clock_ms);
  own.slot = earlier.slot;
  own.weight = earlier.weight;
  const auto stored = std::ranges::find(seen.runs, demand.id, &Run::id);
  Run run = stored == seen.runs.end() ? Run{} : *stored;
  const bool counts = seen.limit && seen.limit->limit.failure_budget > 0;
  config_.terms->uncounted = counts && !run.counted && run.state == Run::State::failed;
  if (earlier.is_overdue(moment.wall_clock_ms)) {
    // A later deadline must not undo a failure that status() has shown.
    if (counts && !run.counted) own.deadline_ms = earlier.deadline_ms;
  } else if (run.counted) {
    run = Run{.mod_revision = run.mod_revision};  // a new attempt, which may fail anew
  }
  // The same deadline keeps the earlier holder's timer, or goes on without one.
  if (own.deadline_ms == earlier.deadline_ms) {
    own.timer = earlier.timer.empty() ? "" : requests_.keys().timer(demand.id);
  }
  config_.terms->own = own;
  ask(moment.now, Asked::takeover, requests_.take_over(earlier, std::move(run), own));
}

void PermitMachine::own_keys_gone(Moment moment) {
  // The lease expired and the store deleted the keys. If this process was paused, the machine may
  // see the deletion before the session notices the expiry.
  if (!moment.session_valid()) {
    return leave({Errc::session_lost, "the session ran out while waiting"});
  }
  leave({Errc::not_held, "somebody else has deleted " + requests_.gate_key()});
}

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
  const bool is_behind_own_session = seen.older_lease == config_.lease;
  in_long_queue_ |= seen.older_count > kShortQueueWaiters && !is_behind_own_session;
  // In a long queue a kept watch would bring every release until this session is first again.
  if (settled_ || in_long_queue_) return watch(kAhead, std::move(ahead), seen.revision);
  stop_watch(kAhead);
  following_ = true;
  std::string only_key;
  if (is_behind_own_session) {
    // The waiters of one session share a watch of the whole queue.
    only_key = std::exchange(ahead.key, seen.older.substr(0, seen.older.rfind('/') + 1));
    ahead.range_end = prefix_end(ahead.key);
  }
  actions_.emplace_back(session::Follow{std::move(ahead), seen.revision, std::move(only_key)});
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
