#include "conclave/runner/permit/permit_acquirer.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "conclave/base/text/display.h"
#include "conclave/runner/guardian/notice.h"
#include "conclave/runner/supervisor/queue_text.h"
#include "conclave/semaphore/admission.h"
#include "conclave/semaphore/permit_keeper.h"
#include "conclave/semaphore/semaphore_calls.h"

namespace conclave::runner {
namespace {

std::optional<PermitHolder> durable_holder(const SemaphoreState& state, const std::string& id) {
  const auto found = std::ranges::find(state.holders, id, &PermitHolder::id);
  if (found == state.holders.end() || !found->durable) return std::nullopt;
  return *found;
}

}  // namespace

std::string obstacle_text(const SemaphoreState& state, const PermitOptions& asked) {
  if (state.frozen) return "frozen: " + printable(state.frozen_reason);
  const auto namesake = std::ranges::find(state.holders, asked.id, &PermitHolder::id);
  if (namesake != state.holders.end()) {
    return name_text(asked.id) + " is in already, as " + process_text(namesake->info) + ", " +
           age_text(namesake->age);
  }
  SemaphoreState zone = state;
  std::erase_if(zone.holders, [&](const PermitHolder& each) { return each.zone != asked.zone; });
  const std::optional<std::int64_t> zone_limit = state.limit.zone_weight();
  const bool zone_full =
      zone_limit && !asked.zone.empty() && zone.used() + asked.weight > *zone_limit;
  const std::vector<PermitHolder>& holders = zone_full ? zone.holders : state.holders;
  std::string text = std::to_string((zone_full ? zone : state).used()) + " of " +
                     std::to_string(zone_full ? *zone_limit : state.limit.total_weight()) + " held";
  if (zone_full) text += " in zone " + name_text(asked.zone);
  if (asked.weight > 1) text += ", and " + std::to_string(asked.weight) + " needed";
  const auto oldest = std::ranges::max_element(holders, {}, &PermitHolder::age);
  if (oldest == holders.end()) return text;
  return text + ", the oldest by " + process_text(oldest->info) + ", " + age_text(oldest->age);
}

std::string waiting_text(const std::string& name, const PermitWait& wait,
                         const PermitOptions& asked) {
  const std::string text =
      "waiting for " + name_text(name) + ": " +
      (wait.store_full ? "the store is full (NOSPACE)" : obstacle_text(wait.state, asked));
  if (wait.position <= 0) return text + "; joining the queue";
  return text + "; you are " + ordinal(wait.position) +
         (wait.within_zone ? " in zone " + name_text(asked.zone) : "");
}

PermitAcquirer::PermitAcquirer(Supervisor& supervisor, const SemaphoreRunOptions& options,
                               StateDirectory* directory)
    : supervisor_(supervisor),
      store_(supervisor.client()),
      options_(options),
      name_(options.name),
      directory_(directory),
      permit_(options.permit) {
  if (directory != nullptr) permit_.pin.machine = directory->machine_id();
}

std::string PermitAcquirer::what() const {
  return "the permit of " + name_text(name_);
}

std::string PermitAcquirer::own_name() const {
  return name_text(permit_.id) + " in " + name_text(name_);
}

Result<std::unique_ptr<CommandPermit>> PermitAcquirer::acquire(Session& session,
                                                               const WaitTerms& terms) {
  const Attempt attempt{session, terms};
  std::optional<Lock> lock;
  if (permit_.durable) {
    // A permit that is pinned elsewhere is refused at once, and not after its holder's lease.
    if (const Result<Earlier> earlier = find_earlier(attempt); !earlier) return earlier.error();
    Result<Lock> own = lock_id(attempt);
    if (!own) return own.error();
    if (directory_ != nullptr) return wait_pinned(attempt, *std::move(own));
    lock.emplace(*std::move(own));
  }
  Result<Permit> permit = wait_in_queue(attempt);
  if (!permit) return permit.error();
  return permit_with_session(*std::move(permit), std::move(lock));
}

Result<Lock> PermitAcquirer::lock_id(const Attempt& attempt) {
  obstacle_ = Obstacle::lock;
  Mutex mutex(attempt.session, semaphore::Keys(name_).user_lock(permit_.id),
              {.label = options_.label});
  Result<Lock> lock = attempt.terms.only_if_free
                          ? mutex.try_acquire()
                          : mutex.acquire(attempt.terms.queue_options(own_name()));
  if (lock) obstacle_ = Obstacle::semaphore;
  return lock;
}

PinnedRun PermitAcquirer::new_run(const std::string& token) const {
  return {.name = name_,
          .holder = {.id = permit_.id,
                     .info = {.label = options_.label, .host = {}},
                     .pin = {.machine = permit_.pin.machine, .token = token}},
          .endpoints = options_.endpoints};
}

// Errc::refused: the id's permit is pinned to another host.
Result<PermitAcquirer::Earlier> PermitAcquirer::find_earlier(const Attempt& attempt) const {
  const Result<SemaphoreState> state = read_patiently(attempt);
  if (!state && state.error().code != Errc::not_found) return state.error();
  Earlier earlier;
  if (state) earlier.holder = durable_holder(*state, permit_.id);
  if (directory_ != nullptr) {
    auto run = new_run(earlier.holder ? earlier.holder->pin.token : "").find_on(*directory_);
    if (!run) return run.error();
    earlier.run = *std::move(run);
  }
  if (earlier.run || !earlier.holder) return earlier;
  const semaphore::Demand demand{
      .name = name_, .id = permit_.id, .pin = permit_.pin, .take_over = permit_.take_over};
  const Result<void> ours = semaphore::check_pin(demand, earlier.holder->pin, earlier.holder->info);
  if (ours) return earlier;
  return Error{Errc::refused, printable(ours.error().message) +
                                  ": go on there, as the same user and with the same --pinned and "
                                  "--state-dir; or, if it runs there no more, add --take-over"};
}

// The run to go on with, or a new one, once no other process of this host uses it.
Result<PinnedRun> PermitAcquirer::lock_run(const Attempt& attempt) {
  for (std::string locked;;) {
    Result<Earlier> earlier = find_earlier(attempt);
    if (!earlier) return earlier.error();
    const std::optional<PermitHolder>& holder = earlier->holder;
    const bool ours = holder && holder->pin.machine == permit_.pin.machine;
    const bool is_new = !earlier->run && !ours;
    PinnedRun run =
        earlier->run.value_or(new_run(ours ? holder->pin.token : StateDirectory::draw_token()));
    const std::string token = run.holder.pin.token;
    // What was read before the lock was ours may be out of date.
    if (token == locked) return run;
    const Result<bool> free = directory_->try_lock(token);
    if (!free) return free.error();
    if (*free && is_new) return run;
    locked = *free ? token : "";
    obstacle_ = *free ? Obstacle::semaphore : Obstacle::own_process;
    if (*free) continue;
    if (attempt.terms.tell) attempt.terms.tell(token, "waiting: " + obstacle());
    if (auto paused = attempt.terms.pause(std::chrono::seconds(1)); !paused) return paused.error();
  }
}

Result<std::unique_ptr<CommandPermit>> PermitAcquirer::wait_pinned(const Attempt& attempt,
                                                                   Lock lock) {
  const WaitTerms& terms = attempt.terms;
  while (attempt.session.valid()) {
    Result<PinnedRun> run = lock_run(attempt);
    if (!run) return run.error();
    run->endpoints = options_.endpoints;
    if (run->holder.key.empty()) {
      if (terms.after_outage && !terms.only_if_free) {
        const Duration rest = terms.opened_at + semaphore::kReinstatementGrace - BootClock::now();
        if (Result<void> paused = terms.pause(rest); !paused) return paused.error();
      }
      permit_.pin = run->holder.pin;
      // The permit is durable, so it outlives this handle.
      if (const Result<Permit> permit = wait_in_queue(attempt); !permit) return permit.error();
    }
    auto permit = permit_with_pin(supervisor_, *directory_, *run, lock, terms);
    if (!permit) {
      remark(what() + " may still be held for " + name_text(permit_.id) + ": start it again");
    }
    if (!permit || *permit != nullptr) return permit;
  }
  return Error{Errc::session_lost, "the session ran out while waiting"};
}

Result<Permit> PermitAcquirer::wait_in_queue(const Attempt& attempt) {
  if (options_.resume_only) {
    const Result<Earlier> earlier = find_earlier(attempt);
    if (!earlier) return earlier.error();
    if (!earlier->holder) {
      obstacle_ = Obstacle::nothing_to_resume;
      return Error{Errc::would_block, "nothing to resume"};
    }
  }
  for (;;) {
    const auto first_limit = agree_on_limit(attempt);
    if (!first_limit) return first_limit.error();
    Result<Permit> permit = request(attempt, *first_limit);
    if (permit) {
      const std::optional<HolderInfo> from = permit->taken_over_from();
      const bool elsewhere = from && from->host != HolderInfo::of_this_process("").host;
      if (from && (elsewhere || !options_.supervisor.quiet)) {
        remark("taking over the permit of " + own_name() + " from " + process_text(*from));
      }
      return permit;
    }
    // Another process may have created the semaphore meanwhile, perhaps with another limit.
    const bool limit_refused = permit.error().code == Errc::invalid_argument && *first_limit;
    if (!limit_refused || !semaphore::status_without_queue(store_, name_)) return permit;
  }
}

std::string PermitAcquirer::obstacle() const {
  switch (obstacle_) {
    case Obstacle::nothing_to_resume:
      return own_name() + " holds no permit, so there is nothing to resume";
    case Obstacle::own_process:
      return "the permit of " + own_name() + " is in use by another process of this machine";
    case Obstacle::lock:
      return obstacle_in_queue(store_, semaphore::Keys(name_).user_lock(permit_.id),
                               "the permit of " + own_name());
    case Obstacle::semaphore:
      break;
  }
  const auto state = semaphore::status_without_queue(store_, name_);
  return state ? name_text(name_) + ": " + obstacle_text(*state, permit_) : "";
}

// Returns the limit with which to create the semaphore; nullopt: it exists, and its limit stays.
Result<std::optional<SemaphoreLimit>> PermitAcquirer::agree_on_limit(const Attempt& attempt) {
  const LimitFields& named = options_.limit;
  if (named.empty()) return std::optional<SemaphoreLimit>();
  const auto state = read_patiently(attempt);
  if (state) {
    // Compares the limits only once, even if the place in the queue is lost and the wait starts
    // again: an operator may change the limit while this process waits. If this id still has its
    // permit, it does not matter which limit the flags name.
    if (agreed_ || durable_holder(*state, permit_.id)) return std::optional<SemaphoreLimit>();
    if (auto good = named.check_agreement(name_, state->limit); !good) return good.error();
    agreed_ = true;
    return std::optional<SemaphoreLimit>();
  }
  if (state.error().code != Errc::not_found) return state.error();
  // A store that has lost the semaphore has lost its durable holders and its failures, too.
  const bool unsafe = agreed_ && (permit_.durable || named.failure_budget);
  if (unsafe || !named.total) return no_limit();
  const Result<SemaphoreLimit> limit = named.applied_to({});
  if (!limit) return limit.error();
  return std::optional<SemaphoreLimit>(*limit);
}

// Tries again while the store is unreachable, as every other step of the wait does.
Result<SemaphoreState> PermitAcquirer::read_patiently(const Attempt& attempt) const {
  for (;;) {
    auto state = semaphore::status_without_queue(store_, name_);
    if (state) return state;
    const Error& error = state.error();
    if (error.code != Errc::unavailable && error.code != Errc::timed_out) return error;
    if (!attempt.session.valid()) return Error{Errc::session_lost, error.message, error.reason};
    if (!attempt.terms.pause(std::chrono::milliseconds(100))) {
      return Error{Errc::unavailable, error.message, error.reason};
    }
  }
}

Error PermitAcquirer::no_limit() const {
  if (agreed_) {
    return {Errc::not_found, "the store has lost the semaphore " + name_text(name_) +
                                 ", with its holders and failures: see who is still at work, " +
                                 "then start again"};
  }
  return {Errc::not_found,
          "there is no semaphore " + name_text(name_) + " yet: give it a limit with --limit"};
}

Result<Permit> PermitAcquirer::request(const Attempt& attempt,
                                       const std::optional<SemaphoreLimit>& first_limit) {
  const WaitTerms& terms = attempt.terms;
  Semaphore semaphore(attempt.session, name_, {.limit = first_limit, .label = options_.label});
  PermitOptions options = permit_;
  options.stop = terms.stop;
  options.deadline = terms.deadline;
  if (terms.tell) {
    options.on_wait = [this, &terms](const PermitWait& wait) {
      const SemaphoreState& state = wait.state;
      // While the semaphore is frozen, a change of its holders is not reported to those who wait.
      const std::string obstacle = wait.store_full ? "full"
                                   : state.frozen
                                       ? state.frozen_reason
                                       : std::to_string(state.used()) + " of " + state.limit.text();
      terms.tell(std::to_string(wait.position) + " " + obstacle,
                 waiting_text(name_, wait, permit_));
    };
  }
  auto permit = terms.only_if_free ? semaphore.try_acquire(options) : semaphore.acquire(options);
  if (!permit && permit.error().code == Errc::not_found) return no_limit();
  return permit;
}

}  // namespace conclave::runner
