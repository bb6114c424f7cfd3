#include "conclave/semaphore/semaphore.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/semaphore/entries.h"
#include "conclave/semaphore/permit_machine.h"
#include "conclave/semaphore/semaphore_calls.h"
#include "conclave/session/await.h"
#include "conclave/session/session_source.h"
#include "conclave/session/store_calls.h"
#include "conclave/session/turn/claim.h"
#include "conclave/session/turn/claim_wait.h"
#include "conclave/session/turn/turn.h"
#include "conclave/store/reads.h"

namespace conclave {
namespace {

using semaphore::check_part;
using semaphore::PermitConfig;

Error wrong(const std::string& what) {
  return {Errc::invalid_argument, what};
}

const std::optional<SemaphoreLimit>& named_limit(const SemaphoreOptions& semaphore) {
  return semaphore.limit ? semaphore.limit : semaphore.initial_limit;
}

Result<void> check(const std::string& name, const SemaphoreOptions& semaphore,
                   const PermitOptions& options) {
  if (Result<void> good = check_part("name", name); !good) return good;
  if (semaphore.limit && semaphore.initial_limit) {
    return wrong("name either a limit or an initial limit");
  }
  const std::optional<SemaphoreLimit>& limit = named_limit(semaphore);
  if (limit) {
    if (Result<void> good = limit->check(); !good) return good;
  }
  if (semaphore.transient) {
    if (!limit) return wrong("a transient semaphore needs a limit");
    if (options.durable || limit->failure_budget > 0) {
      return wrong("a transient semaphore can have neither durable permits nor a failure budget");
    }
  }
  if (options.weight < 1) return wrong("weight must be at least 1");
  if (!options.zone.empty()) {
    if (Result<void> good = check_part("zone", options.zone); !good) return good;
  }
  if (!options.id.empty()) {
    if (Result<void> good = semaphore::check_id(options.id); !good) return good;
  }
  if (options.durable && options.id.empty()) return wrong("id must be given to a durable permit");
  if (!options.pin.machine.empty()) {
    if (!options.durable) return wrong("pin is for durable permits only");
    if (Result<void> good = check_part("pin's token", options.pin.token); !good) return good;
  }
  if (options.hold_for.count() < 0) return wrong("deadline must not be in the past");
  if (options.hold_for.count() > 0 && !options.durable) {
    return wrong("deadline is for durable permits only");
  }
  return {};
}

// The store gives a durable permit to whoever names its id, so a live holder also locks that id.
void add_id_lock(const std::shared_ptr<session::SessionCore>& core, const PermitConfig& config) {
  const semaphore::Demand& demand = config.terms->demand = config.demand;
  session::TurnConfig lock = session::lock_config(
      {semaphore::Keys(demand.name).user_lock(demand.id)}, demand.info.label, /*shared=*/false);
  lock.only_if_free = config.only_if_free;
  lock.deadline = config.deadline;
  lock.needs_new_key = true;  // the permit's release deletes the key, perhaps late
  config.terms->id_lock = session::make_turn(core, std::move(lock));
}

// The errors of an id's lock name its key, which means nothing to the user.
Error id_lock_error(Error error, const semaphore::Demand& demand) {
  const std::string permit = "the permit of " + demand.name + " with the id " + demand.id;
  if (error.code == Errc::would_block) error.message = permit + " is held";
  if (error.code == Errc::timed_out) error.message = "the wait timed out: " + permit + " is held";
  if (error.code == Errc::cancelled) error.message = "the wait for " + permit + " was cancelled";
  return error;
}

int position_of(const SemaphoreState& state, const std::string& ticket_end) {
  const auto own = std::ranges::find_if(
      state.queue, [&](const PermitWaiter& waiter) { return waiter.key.ends_with(ticket_end); });
  return own == state.queue.end() || ticket_end.empty() ? 0 : own->position;
}

// What a waiter has read, and how many keys the store has walked for it.
struct Place {
  PermitWait wait{};
  std::int64_t keys = 0;
};

Result<std::int64_t> count_keys(Store& store, const std::string& from, const std::string& prefix) {
  const Result<GetResult> counted =
      session::read(store, {.key = from, .range_end = prefix_end(prefix), .count_only = true});
  if (!counted) return counted.error();
  return counted->count;
}

Result<Place> read_place(Store& store, const semaphore::PermitTerms& terms,
                         const PermitOptions& options) {
  constexpr std::int64_t kLongQueue = 64;
  const semaphore::Keys keys(terms.demand.name);
  std::int64_t waiting = 0;
  for (const std::string& queues : {keys.gate, keys.zones}) {
    if (options.lists_long_queue) break;
    const Result<std::int64_t> count = count_keys(store, queues, queues);
    if (!count) return count.error();
    waiting += *count;
  }
  const bool whole = waiting <= kLongQueue;
  Result<SemaphoreState> state = whole ? Semaphore::status(store, terms.demand.name)
                                       : semaphore::status_without_queue(store, terms.demand.name);
  if (!state) return state.error();
  Place place{.wait = {.position = position_of(*state, terms.ticket_end), .state = {}}};
  place.keys = (whole ? std::ssize(state->queue) : waiting) + std::ssize(state->holders);
  place.wait.state = *std::move(state);
  if (terms.id_lock && !terms.id_lock->valid()) {
    // The first key of the id's lock is the holder's, so the next one has position 1.
    Get queue = read_prefix(keys.user_lock(options.id) + "/");
    queue.sort_order = SortOrder::ascending;
    queue.sort_target = SortTarget::create_revision;
    const Result<GetResult> read = session::read(store, queue);
    if (!read) return read.error();
    const auto own = std::ranges::find(read->kvs, terms.id_lock->key(), &KeyValue::key);
    place.wait.position = std::max(1, static_cast<int>(own - read->kvs.begin()));
  }
  const std::int64_t revision = terms.ticket_revision;
  if (whole || revision == 0) return place;
  // Older tickets sort later, but only within one queue.
  place.wait.within_zone = !options.zone.empty();
  const std::string queue = options.zone.empty() ? keys.gate : keys.queue(options.zone);
  const std::string ticket = semaphore::ticket(revision, 0);
  const Result<std::int64_t> with_older =
      count_keys(store, queue + ticket.substr(0, ticket.find('-')) + terms.ticket_end, queue);
  if (!with_older) return with_older.error();
  place.wait.position = static_cast<int>(*with_older);
  return place;
}

}  // namespace

Result<PermitConfig> semaphore::permit_config(const std::string& name,
                                              const SemaphoreOptions& semaphore,
                                              const PermitOptions& options) {
  if (Result<void> good = check(name, semaphore, options); !good) return good.error();
  return PermitConfig{.demand = {.name = name,
                                 .weight = options.weight,
                                 .zone = options.zone,
                                 .id = options.id,
                                 .durable = options.durable,
                                 .info = HolderInfo::of_this_process(semaphore.label),
                                 .limit = named_limit(semaphore),
                                 .pin = options.pin,
                                 .take_over = options.take_over,
                                 .limit_is_initial = semaphore.initial_limit.has_value(),
                                 .transient = semaphore.transient},
                      .deadline = options.deadline.value_or(Instant::max()),
                      .hold_for = Timeout(options.hold_for).length()};
}

Semaphore::Semaphore(Session& session, std::string name, SemaphoreOptions options)
    : session_(session.source()), name_(std::move(name)), options_(std::move(options)) {}

Result<Permit> Semaphore::acquire(const PermitOptions& options) {
  for (;;) {
    Result<Permit> permit = acquire(options, false);
    // After would_block the wait needs a new contender, for example because another process with
    // this id was admitted first.
    if (permit || permit.error().code != Errc::would_block) return permit;
  }
}

Result<Permit> Semaphore::try_acquire(PermitOptions options) {
  options.deadline = session_->executor().now() + session::kTryTimeout;
  return acquire(options, true);
}

Result<Permit> Semaphore::try_acquire_until(Instant deadline, std::stop_token stop) {
  if (deadline <= session_->executor().now()) return try_acquire({.stop = std::move(stop)});
  return acquire({.stop = std::move(stop), .deadline = deadline});
}

Result<Permit> Semaphore::try_acquire_for(Timeout timeout, std::stop_token stop) {
  return try_acquire_until(timeout.deadline_from(session_->executor().now()), std::move(stop));
}

Result<Permit> Semaphore::acquire(const PermitOptions& options, bool only_if_free) {
  const auto has_matched = std::make_shared<std::atomic<bool>>();
  return session_->acquire({options.stop, options.deadline, session::in_pause_for(only_if_free)},
                           [&](const std::shared_ptr<session::SessionCore>& core) {
                             return acquire_on(core, options, only_if_free, has_matched);
                           });
}

Result<Permit> Semaphore::acquire_on(const std::shared_ptr<session::SessionCore>& core,
                                     const PermitOptions& options, bool only_if_free,
                                     LimitMatch has_matched) const {
  Result<PermitConfig> config = semaphore::permit_config(name_, options_, options);
  if (!config) return config.error();
  if (options.stop.stop_requested()) {
    return Error{Errc::cancelled, "the wait for " + name_ + " was cancelled"};
  }
  config->only_if_free = only_if_free;
  config->limit_has_matched = std::move(has_matched);
  const std::shared_ptr<semaphore::PermitTerms> terms = config->terms;
  if (options.durable && options.locks_id) add_id_lock(core, *config);
  const auto claim = semaphore::make_permit(core, *std::move(config));
  session::ClaimWait wait{.stop = options.stop,
                          .deadline = options.deadline,
                          .status_interval = options.status_interval};
  Place place;
  Duration told_after{};
  if (options.on_wait) {
    wait.on_status = [&](Duration waited, bool stale) -> std::int64_t {
      using std::chrono::milliseconds;
      const auto since = std::chrono::floor<milliseconds>(waited - told_after);
      told_after = waited;
      if (stale) {
        const session::ScopedCallLimit limit(options.deadline, options.stop);
        Result<Place> read = read_place(claim->store(), *terms, options);
        if (!read) return 0;
        place = *std::move(read);
      } else {
        for (PermitHolder& holder : place.wait.state.holders) holder.age += since;
        for (PermitWaiter& waiter : place.wait.state.queue) waiter.age += since;
      }
      place.wait.waited = std::chrono::floor<milliseconds>(waited);
      place.wait.store_full = terms->store_full;
      options.on_wait(place.wait);
      return place.keys;
    };
  }
  Result<void> granted = terms->id_lock ? session::wait_for(terms->id_lock, wait) : Result<void>();
  if (!granted) granted = id_lock_error(granted.error(), terms->demand);
  wait.give_back_unused = [claim, terms] {
    static_cast<void>(Permit(claim, terms).release_unused());
  };
  try {
    if (granted) granted = session::wait_for(claim, wait);
  } catch (...) {
    session::release_quietly(terms->id_lock);
    throw;
  }
  if (granted) return Permit(claim, terms);
  session::release_quietly(terms->id_lock);
  return granted.error();
}

void Semaphore::async_acquire(PermitOptions options, Handler<Permit> done) {
  const session::SessionWait limits{.stop = options.stop, .deadline = options.deadline};
  auto attempt = [self = *this, options = std::move(options),
                  has_matched = std::make_shared<std::atomic<bool>>()](
                     const std::shared_ptr<session::SessionCore>& core, Handler<Permit> ended) {
    self.async_acquire_on(core, options, has_matched, std::move(ended));
  };
  session_->async_acquire(limits, std::move(attempt), std::move(done));
}

void Semaphore::async_acquire_on(const std::shared_ptr<session::SessionCore>& core,
                                 PermitOptions options, LimitMatch has_matched,
                                 Handler<Permit> done) const {
  Executor& executor = core->executor();
  if (!executor.runs_here()) return done(forked_child_error());
  Result<PermitConfig> config = semaphore::permit_config(name_, options_, options);
  if (!config) return session::post_result(executor, std::move(done), config.error());
  config->limit_has_matched = std::move(has_matched);
  const std::shared_ptr<semaphore::PermitTerms> terms = config->terms;
  if (options.durable && options.locks_id) add_id_lock(core, *config);
  const auto claim = semaphore::make_permit(core, *std::move(config));
  const AsyncOptions wait{.stop = options.stop, .deadline = options.deadline};
  const auto ended = [self = *this, core, claim, terms, options = std::move(options),
                      done = std::move(done)](const Result<void>& granted) {
    if (granted) return done(Permit(claim, terms));
    session::release_quietly(terms->id_lock);
    if (granted.error().code != Errc::would_block) return done(granted.error());
    // The wait needs a new contender, as in acquire().
    self.async_acquire_on(core, options, std::make_shared<std::atomic<bool>>(), done);
  };
  if (!terms->id_lock) return session::async_wait_for(claim, wait, ended);
  session::async_wait_for(terms->id_lock, wait, [=](const Result<void>& locked) {
    if (locked) return session::async_wait_for(claim, wait, ended);
    ended(id_lock_error(locked.error(), terms->demand));
  });
}

}  // namespace conclave
