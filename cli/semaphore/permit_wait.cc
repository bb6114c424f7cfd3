#include "conclave/cli/semaphore/permit_wait.h"

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <utility>

#include "conclave/cli/args/semaphore_flags.h"
#include "conclave/cli/format/text.h"
#include "conclave/cli/semaphore/semaphore_text.h"
#include "conclave/cli/turns/holding.h"
#include "conclave/cli/turns/queue_text.h"
#include "conclave/cli/turns/turn_queue.h"
#include "conclave/semaphore/admission.h"
#include "conclave/semaphore/hold_back.h"
#include "conclave/semaphore/semaphore_calls.h"

namespace conclave::cli {
namespace {

// The time for the store to show a pinned permit, even if --timeout is over.
constexpr auto kShortestTakeUp = std::chrono::seconds(5);

std::optional<PermitHolder> durable_holder(const SemaphoreState& state, const std::string& id) {
  const auto found = std::ranges::find(state.holders, id, &PermitHolder::id);
  if (found == state.holders.end() || !found->durable) return std::nullopt;
  return *found;
}

Result<runner::PinDirectory> open_pins(const Arguments& arguments) {
  Result<std::filesystem::path> path = std::filesystem::path(arguments.text("state-dir"));
  if (!arguments.has("state-dir")) path = runner::PinDirectory::usual_path();
  if (path && path->empty()) return Error{Errc::invalid_argument, "--state-dir must not be empty"};
  Result<runner::PinDirectory> pins = path ? runner::PinDirectory::open(*path) : path.error();
  if (pins) return pins;
  return Error{Errc::io, "--pinned needs a directory on this machine, which --state-dir names: " +
                             pins.error().message};
}

}  // namespace

PermitWaiting::PermitWaiting(const Arguments& arguments, PermitOptions options)
    : arguments_(&arguments),
      name_(arguments.operands.at(0)),
      label_(arguments.text("label").empty() ? arguments.command.front() : arguments.text("label")),
      options_(std::move(options)) {}

Result<PermitWaiting> PermitWaiting::prepare(const Arguments& arguments) {
  Result<PermitOptions> options = permit_options(arguments);
  if (!options) return options.error();
  for (const char* flag : {"pinned", "take-over"}) {
    if (!arguments.is_set(flag) || options->durable) continue;
    return Error{Errc::invalid_argument, "--" + std::string(flag) + " needs --durable"};
  }
  if (arguments.has("state-dir") && !arguments.is_set("pinned")) {
    return Error{Errc::invalid_argument, "--state-dir needs --pinned"};
  }
  options->take_over = arguments.is_set("take-over");
  options->lists_long_queue = false;
  PermitWaiting waiting(arguments, *std::move(options));
  if (!arguments.is_set("pinned")) return waiting;
  Result<runner::PinDirectory> pins = open_pins(arguments);
  if (!pins) return pins.error();
  waiting.options_.pin.machine = pins->machine();
  waiting.pins_.emplace(*std::move(pins));
  return waiting;
}

std::string PermitWaiting::what() const {
  return "the permit of " + name_text(name_);
}

std::string PermitWaiting::own_name() const {
  return name_text(options_.id) + " in " + name_text(name_);
}

Result<std::unique_ptr<CommandPermit>> PermitWaiting::wait(Client& client, Session& session,
                                                           const WaitTerms& terms) {
  const Attempt attempt{client, session, terms};
  std::optional<Lock> lock;
  if (options_.durable) {
    // A permit that is pinned elsewhere is refused at once, and not after its holder's lease.
    if (const Result<Earlier> earlier = find_earlier(attempt); !earlier) return earlier.error();
    Result<Lock> own = lock_id(attempt);
    if (!own) return own.error();
    if (pins_) return wait_pinned(attempt, *std::move(own));
    lock.emplace(*std::move(own));
  }
  Result<Permit> permit = wait_in_queue(attempt);
  if (!permit) return permit.error();
  return permit_with_session(*std::move(permit), std::move(lock));
}

Result<Lock> PermitWaiting::lock_id(const Attempt& attempt) {
  obstacle_ = Obstacle::lock;
  Mutex mutex(attempt.session, semaphore::Keys(name_).user_lock(options_.id), {.label = label_});
  Result<Lock> lock = attempt.terms.only_if_free
                          ? mutex.try_acquire()
                          : mutex.acquire(queue_options(own_name(), attempt.terms));
  if (lock) obstacle_ = Obstacle::semaphore;
  return lock;
}

runner::PinnedRun PermitWaiting::new_run(const std::string& token) const {
  return {.name = name_,
          .holder = {.id = options_.id,
                     .info = {.label = label_, .host = {}},
                     .pin = {.machine = options_.pin.machine, .token = token}},
          .endpoints = joined(endpoints_of(*arguments_), ",")};
}

// Errc::refused: the id's permit is pinned to another machine.
Result<PermitWaiting::Earlier> PermitWaiting::find_earlier(const Attempt& attempt) const {
  const Result<SemaphoreState> state = read_patiently(attempt);
  if (!state && state.error().code != Errc::not_found) return state.error();
  Earlier earlier;
  if (state) earlier.holder = durable_holder(*state, options_.id);
  if (pins_) {
    auto run = pins_->find(new_run(earlier.holder ? earlier.holder->pin.token : ""));
    if (!run) return run.error();
    earlier.run = *std::move(run);
  }
  if (earlier.run || !earlier.holder) return earlier;
  const semaphore::Demand demand{
      .name = name_, .id = options_.id, .pin = options_.pin, .take_over = options_.take_over};
  const Result<void> ours = semaphore::check_pin(demand, earlier.holder->pin, earlier.holder->info);
  if (ours) return earlier;
  return Error{Errc::refused, printable(ours.error().message) +
                                  ": go on there, as the same user and with the same --pinned and "
                                  "--state-dir; or, if it runs there no more, add --take-over"};
}

// The run to go on with, or a new one, once no other process of this machine uses it.
Result<runner::PinnedRun> PermitWaiting::lock_run(const Attempt& attempt) {
  for (std::string locked;;) {
    Result<Earlier> earlier = find_earlier(attempt);
    if (!earlier) return earlier.error();
    const std::optional<PermitHolder>& holder = earlier->holder;
    const bool ours = holder && holder->pin.machine == options_.pin.machine;
    const bool is_new = !earlier->run && !ours;
    runner::PinnedRun run = earlier->run.value_or(
        new_run(ours ? holder->pin.token : runner::PinDirectory::draw_token()));
    const std::string token = run.holder.pin.token;
    // What was read before the lock was ours may be out of date.
    if (token == locked) return run;
    const Result<bool> free = pins_ ? pins_->try_lock(token) : Result<bool>(false);
    if (!free) return free.error();
    if (*free && is_new) return run;
    locked = *free ? token : "";
    obstacle_ = *free ? Obstacle::semaphore : Obstacle::own_process;
    if (*free) continue;
    if (attempt.terms.tell) attempt.terms.tell(token, "waiting: " + obstacle(attempt.client));
    if (auto paused = attempt.terms.pause(std::chrono::seconds(1)); !paused) return paused.error();
  }
}

Result<std::unique_ptr<CommandPermit>> PermitWaiting::wait_pinned(const Attempt& attempt,
                                                                  Lock lock) {
  const WaitTerms& terms = attempt.terms;
  while (pins_ && attempt.session.valid()) {
    Result<runner::PinnedRun> run = lock_run(attempt);
    if (!run) return run.error();
    run->endpoints = joined(endpoints_of(*arguments_), ",");
    if (run->holder.key.empty()) {
      if (terms.after_outage && !terms.only_if_free) {
        const Duration rest = terms.opened_at + semaphore::kHoldersFirst - BootClock::now();
        if (Result<void> paused = terms.pause(rest); !paused) return paused.error();
      }
      options_.pin = run->holder.pin;
      // The permit is durable, so it outlives this handle.
      if (const Result<Permit> permit = wait_in_queue(attempt); !permit) return permit.error();
    }
    auto permit = std::make_unique<runner::PinnedPermit>(
        attempt.client, pins_.value(), *std::move(run), what(), arguments_->is_set("quiet"));
    const Result<bool> held = permit->take_up(
        terms.stop,
        std::max(terms.deadline.value_or(Instant::max()), BootClock::now() + kShortestTakeUp));
    if (!held) {
      remark(what() + " may still be held for " + name_text(options_.id) + ": start it again");
      return held.error();
    }
    if (!*held) continue;
    permit->use(std::move(lock), session_options(ttl_of(*arguments_).value(),
                                                 arguments_->duration("command-timeout")));
    return permit_with_pin(std::move(permit));
  }
  return Error{Errc::session_lost, "the session ran out while waiting"};
}

Result<Permit> PermitWaiting::wait_in_queue(const Attempt& attempt) {
  if (arguments_->is_set("resume")) {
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
    Result<Permit> permit = acquire(attempt, *first_limit);
    if (permit) {
      const std::optional<HolderInfo> from = permit->taken_over_from();
      const bool elsewhere = from && from->host != HolderInfo::of_this_process("").host;
      if (from && (elsewhere || !arguments_->is_set("quiet"))) {
        remark("taking over the permit of " + own_name() + " from " + process_text(*from));
      }
      return permit;
    }
    // Another process may have created the semaphore meanwhile, perhaps with another limit.
    const bool limit_refused = permit.error().code == Errc::invalid_argument && *first_limit;
    if (!limit_refused || !semaphore::status_without_queue(attempt.client, name_)) return permit;
  }
}

std::string PermitWaiting::obstacle(Client& client) const {
  switch (obstacle_) {
    case Obstacle::nothing_to_resume:
      return own_name() + " holds no permit, so there is nothing to resume";
    case Obstacle::own_process:
      return "the permit of " + own_name() + " is in use by another process of this machine";
    case Obstacle::lock:
      return runner::obstacle_in_queue(client, semaphore::Keys(name_).user_lock(options_.id),
                                       "the permit of " + own_name());
    case Obstacle::semaphore:
      break;
  }
  const auto state = semaphore::status_without_queue(client, name_);
  return state ? name_text(name_) + ": " + obstacle_text(*state, options_) : "";
}

// Returns the limit with which to create the semaphore; nullopt: it exists, and its limit stays.
Result<std::optional<SemaphoreLimit>> PermitWaiting::agree_on_limit(const Attempt& attempt) {
  const Arguments& arguments = *arguments_;
  if (!names_limit(arguments)) return std::optional<SemaphoreLimit>();
  const auto state = read_patiently(attempt);
  if (state) {
    // Compares the limits only once, even if the place in the queue is lost and the wait starts
    // again: an operator may change the limit while this process waits. If this id still has its
    // permit, it does not matter which limit the arguments name.
    if (agreed_ || durable_holder(*state, options_.id)) return std::optional<SemaphoreLimit>();
    if (auto good = check_agreement(arguments, name_, state->limit); !good) return good.error();
    agreed_ = true;
    return std::optional<SemaphoreLimit>();
  }
  if (state.error().code != Errc::not_found) return state.error();
  // A store that has lost the semaphore has lost its durable holders and its failures, too.
  const bool unsafe = agreed_ && (options_.durable || arguments.has("failure-budget"));
  if (unsafe || !arguments.has("limit")) return no_limit();
  const Result<SemaphoreLimit> limit = with_named_fields(arguments, {});
  if (!limit) return limit.error();
  return std::optional<SemaphoreLimit>(*limit);
}

// Tries again while the store is unreachable, as every other step of the wait does.
Result<SemaphoreState> PermitWaiting::read_patiently(const Attempt& attempt) const {
  for (;;) {
    auto state = semaphore::status_without_queue(attempt.client, name_);
    if (state) return state;
    const Error& error = state.error();
    if (error.code != Errc::unavailable && error.code != Errc::timed_out) return error;
    if (!attempt.session.valid()) return Error{Errc::session_lost, error.message, error.reason};
    if (!attempt.terms.pause(std::chrono::milliseconds(100))) {
      return Error{Errc::unavailable, error.message, error.reason};
    }
  }
}

Error PermitWaiting::no_limit() const {
  if (agreed_) {
    return {Errc::not_found, "the store has lost the semaphore " + name_text(name_) +
                                 ", with its holders and failures: see who is still at work, " +
                                 "then start again"};
  }
  return {Errc::not_found,
          "there is no semaphore " + name_text(name_) + " yet: give it a limit with --limit"};
}

Result<Permit> PermitWaiting::acquire(const Attempt& attempt,
                                      const std::optional<SemaphoreLimit>& first_limit) {
  const WaitTerms& terms = attempt.terms;
  Semaphore semaphore(attempt.session, name_, {.limit = first_limit, .label = label_});
  PermitOptions options = options_;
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
                 waiting_text(name_, wait, options_));
    };
  }
  auto permit = terms.only_if_free ? semaphore.try_acquire(options) : semaphore.acquire(options);
  if (!permit && permit.error().code == Errc::not_found) return no_limit();
  return permit;
}

}  // namespace conclave::cli
