#include "conclave/semaphore/permit_machine.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "conclave/base/bytes.h"
#include "conclave/base/check.h"
#include "conclave/semaphore/planted_bugs.h"

namespace conclave::semaphore {

using machine::is_transient;
using session::Moment;
using session::Waiting;

namespace {

constexpr Duration kRetryWhileFull = std::chrono::seconds(1);
constexpr Duration kShortestLease = std::chrono::seconds(1);
constexpr std::size_t kMostLeftHolders = 32;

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
      requests_(config_.demand, config_.lease, config_.nonce) {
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
  settle_at_ = moment.now + session::kFastPathWait;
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
  if (!seen.first && !CONCLAVE_PLANTED(overtake_at_gate)) {
    return sleep(moment.now, seen, {.why = "is taken", .first = seen.older});
  }
  const Result<StoredLimit> limit = limit_in_force(seen);
  if (!limit) return leave(limit.error());
  if (level_ == Level::zone) return decide_in_zone(moment, seen, *limit);
  return decide_at_gate(moment, seen, *limit);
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
  const bool to_count =
      limit->limit.failure_budget > 0 && !uncounted_failures(seen, moment.wall_clock_ms).empty();
  const bool room = seen.first && !limit->frozen && has_room(*limit, seen.holders, demand) &&
                    zone_has_room(*limit, seen.holders, demand);
  if (config_.only_if_free && !room && !to_count) {
    return leave({Errc::would_block, demand.name + (limit->frozen ? " is frozen" : " is full")});
  }
  // Another contender won the race, so join the queue. If all losers retried, every admission would
  // cost each of them a request.
  const bool crowded = asked_ == Asked::admission_at_once && !config_.only_if_free;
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
  const Holder own = new_holder(seen, moment.wall_clock_ms, moment.wall_clock_ms);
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

}  // namespace conclave::semaphore
