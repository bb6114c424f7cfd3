#include <algorithm>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <optional>
#include <string>
#include <system_error>
#include <thread>
#include <utility>

#include <sys/wait.h>

#include "conclave/cli/args/run_access.h"
#include "conclave/cli/args/semaphore_flags.h"
#include "conclave/cli/exit_status.h"
#include "conclave/cli/format/text.h"
#include "conclave/cli/verbs/command_permit.h"
#include "conclave/cli/verbs/held_turn.h"
#include "conclave/cli/verbs/queue_text.h"
#include "conclave/cli/verbs/semaphore_operator.h"
#include "conclave/cli/verbs/semaphore_text.h"
#include "conclave/cli/verbs/settling.h"
#include "conclave/cli/verbs/turn_queue.h"
#include "conclave/cli/verbs/verb_table.h"
#include "conclave/semaphore/entries.h"

namespace conclave::cli {
namespace {

// How long to try to release a permit while the store is unreachable. One that is not durable ends
// with its lease in any case.
constexpr std::chrono::seconds kReleaseFor(60);

// Why the run has failed; empty if it has not.
std::string failure_of(const CommandEnd& end) {
  if (end.cause == EndCause::deadline) return "ended because the store was out of reach";
  if (!end.started) {
    return "could not be started: " + std::generic_category().message(end.error_number);
  }
  if (end.cause == EndCause::abandoned) return "its guardian was killed";
  if (WIFSIGNALED(end.wait_status)) {
    return "killed by signal " + std::to_string(WTERMSIG(end.wait_status));
  }
  const int status = WEXITSTATUS(end.wait_status);
  return status == 0 ? "" : "exit status " + std::to_string(status);
}

// The signal with which a user or the shutdown of the machine ended the command; 0: it failed by
// itself. The signal may have reached only the command, or not this process yet, so the command's
// exit status is examined, too.
int ended_by(const CommandRun& run, const Signals& signals) {
  if (run.signal != 0) return run.signal;
  while (const auto signal = signals.next()) {
    if (asks_for_end(*signal)) return *signal;
  }
  const int status = run.end.wait_status;
  const int signal = WIFSIGNALED(status) ? WTERMSIG(status) : WEXITSTATUS(status) - 128;
  return asks_for_end(signal) ? signal : 0;
}

// Gets the permit for a command, and releases or keeps it afterwards.
class PermitVerb {
 public:
  PermitVerb(const Arguments& arguments, PermitOptions options, Settling settling)
      : arguments_(arguments),
        name_(arguments.operands.at(0)),
        what_("the permit of " + name_text(name_)),
        label_(arguments.text("label").empty() ? arguments.command.front()
                                               : arguments.text("label")),
        options_(std::move(options)),
        settling_(std::move(settling)) {}

  const std::string& what() const { return what_; }

  Result<CommandPermit> wait(Client& client, Session& session, const WaitTerms& terms) {
    std::optional<Lock> lock;
    if (options_.durable) {
      waits_for_lock_ = true;
      Mutex mutex(session, semaphore::Keys(name_).user_lock(options_.id), {.label = label_});
      auto own = terms.only_if_free ? mutex.try_acquire()
                                    : mutex.acquire(queue_options(own_name(), terms));
      if (!own) return own.error();
      lock.emplace(std::move(*own));
      waits_for_lock_ = false;
    }
    if (arguments_.is_set("resume")) {
      const auto state = read_patiently(client, session, terms);
      if (!state && state.error().code != Errc::not_found) return state.error();
      nothing_left_ = !state || !has_permit(*state);
      if (nothing_left_) return Error{Errc::would_block, "nothing to resume"};
    }
    for (;;) {
      const auto first_limit = agree_on_limit(client, session, terms);
      if (!first_limit) return first_limit.error();
      auto permit = acquire(session, terms, *first_limit);
      if (permit) return CommandPermit(std::move(*permit), std::move(lock));
      // Another process may have created the semaphore meanwhile, perhaps with another limit.
      const bool limit_refused = permit.error().code == Errc::invalid_argument && *first_limit;
      if (!limit_refused || !Semaphore::status(client, name_)) return permit.error();
    }
  }

  std::string obstacle(Client& client) const {
    if (nothing_left_) return own_name() + " holds no permit, so there is nothing to resume";
    if (waits_for_lock_) {
      return obstacle_in_queue(client, semaphore::Keys(name_).user_lock(options_.id),
                               "the permit of " + own_name());
    }
    const auto state = Semaphore::status(client, name_);
    return state ? name_text(name_) + ": " + obstacle_text(*state, options_) : "";
  }

  Holding holding(const CommandPermit& permit) const {
    Holding holding;
    holding.what = what_;
    holding.valid_until = [&permit] { return permit.valid_until(); };
    holding.lost = permit.lost();
    holding.environment = connection_variables(arguments_);
    const RunAccess access{.semaphore = name_, .id = options_.id, .guards = permit.guards()};
    for (auto& variable : access.variables()) holding.environment.push_back(std::move(variable));
    holding.environment.emplace_back("CONCLAVE_SLOT", std::to_string(permit.slot()));
    return holding;
  }

  Outcome after_command(CommandPermit& permit, const CommandRun& run, Outcome outcome,
                        const Signals& signals) {
    if (!run.end.started && run.end.cause == EndCause::deadline) {
      static_cast<void>(permit.give_up());
      return outcome;
    }
    std::string failure = failure_of(run.end);
    // A command that handles the signal of a shutdown may exit with 0 in the middle of its work.
    if (failure.empty() && run.signal != 0 && permit.durable()) failure = "interrupted";
    int signal = 0;
    if (!failure.empty()) {
      signal = ended_by(run, signals);
    } else {
      const Settling::End end = settling_.wait(holding(permit), signals, run.signal);
      if (end.lost) return lost_while_settling(permit);
      failure = end.failure;
      signal = end.signal;
      if (signal != 0) outcome = {.signal = signal};
      if (signal == 0 && !failure.empty()) outcome = {.status = fail({Errc::io, failure})};
    }
    if (!failure.empty() && signal != 0 && permit.durable()) {
      say(stays_held());
      return outcome;
    }
    if (!failure.empty()) {
      if (const auto told = permit.fail(failure); !told) {
        say("the store may not know that the run has failed: " + told.error().message);
      }
    }
    // While the store is unreachable, a signal ends the attempts to release the permit.
    const StopOnSignal releasing(signals);
    return release(permit, outcome);
  }

  Result<void> give_up(CommandPermit& permit) const {
    const Result<void> given_up = permit.give_up();
    // The session is lost, but not the durable permit.
    if (!given_up && permit.durable() && permit.held()) {
      return Error{given_up.error().code, stays_held()};
    }
    return given_up;
  }

 private:
  std::string stays_held() const {
    return what_ + " stays held for " + name_text(options_.id) +
           ", so that its run can go on: start it again, or free it with: " + release_line();
  }
  std::string own_name() const { return name_text(options_.id) + " in " + name_text(name_); }
  std::string release_line() const {
    return "conclave semaphore " + shell_word(name_) + " --release " + shell_word(options_.id);
  }

  // Whether an earlier process has left its durable permit.
  bool has_permit(const SemaphoreState& state) const {
    return std::ranges::any_of(state.holders, [&](const PermitHolder& holder) {
      return holder.durable && holder.id == options_.id;
    });
  }

  // Returns the limit with which to create the semaphore; nullopt: it exists, and its limit stays.
  Result<std::optional<SemaphoreLimit>> agree_on_limit(Client& client, const Session& session,
                                                       const WaitTerms& terms) {
    // Compares the limits only once, even if the place in the queue is lost and the wait starts
    // again: an operator may change the limit while this process waits.
    if (agreed_ || !names_limit(arguments_)) return std::optional<SemaphoreLimit>();
    const auto state = read_patiently(client, session, terms);
    if (state) {
      // If this id still has its permit, it does not matter which limit the arguments name.
      if (has_permit(*state)) return std::optional<SemaphoreLimit>();
      if (auto good = check_agreement(arguments_, name_, state->limit); !good) return good.error();
      agreed_ = true;
      return std::optional<SemaphoreLimit>();
    }
    if (state.error().code != Errc::not_found) return state.error();
    if (!arguments_.has("limit")) return no_limit();
    const Result<SemaphoreLimit> limit = with_named_fields(arguments_, {});
    if (!limit) return limit.error();
    return std::optional<SemaphoreLimit>(*limit);
  }

  // Tries again while the store is unreachable, as every other step of the wait does.
  Result<SemaphoreState> read_patiently(Client& client, const Session& session,
                                        const WaitTerms& terms) const {
    for (;;) {
      auto state = Semaphore::status(client, name_);
      if (state) return state;
      const Error& error = state.error();
      if (error.code != Errc::unavailable && error.code != Errc::timed_out) return error;
      if (!session.valid()) return Error{Errc::session_lost, error.message};
      const bool over = terms.only_if_free || terms.stop.stop_requested() ||
                        (terms.deadline && BootClock::now() >= *terms.deadline);
      if (over) return Error{Errc::unavailable, error.message};
      std::this_thread::sleep_for(std::chrono::milliseconds(100));
    }
  }

  Error no_limit() const {
    return {Errc::not_found,
            "there is no semaphore " + name_text(name_) + " yet: give it a limit with --limit"};
  }

  Result<Permit> acquire(Session& session, const WaitTerms& terms,
                         const std::optional<SemaphoreLimit>& first_limit) {
    Semaphore semaphore(session, name_, {.limit = first_limit, .label = label_});
    PermitOptions options = options_;
    options.stop = terms.stop;
    options.deadline = terms.deadline;
    if (terms.tell) {
      options.on_wait = [this, &terms](const PermitWait& wait) {
        const SemaphoreState& state = wait.state;
        // While the semaphore is frozen, a change of its holders is not reported to those who wait.
        const std::string obstacle =
            state.frozen ? state.frozen_reason
                         : std::to_string(state.used()) + " of " + state.limit.text();
        terms.tell(std::to_string(wait.position) + " " + obstacle,
                   waiting_text(name_, wait, options_));
      };
    }
    auto permit = terms.only_if_free ? semaphore.try_acquire(options) : semaphore.acquire(options);
    if (!permit && permit.error().code == Errc::not_found) return no_limit();
    return permit;
  }

  Outcome lost_while_settling(CommandPermit& permit) const {
    const Result<void> given_up = give_up(permit);
    say("lost " + what_ + " before it had settled" +
        (given_up ? "" : " (" + given_up.error().message + ")") + "; " +
        arguments_.command.front() + " had succeeded");
    return {.status = static_cast<int>(ExitStatus::lost)};
  }

  Outcome release(CommandPermit& permit, Outcome outcome) const {
    const Result<void> released = permit.release(kReleaseFor);
    if (released) return outcome;
    if (!permit.durable()) {
      say(what_ + " ends with its lease only: " + released.error().message);
      return outcome;
    }
    // Only a release ends a durable permit, so the user is told.
    say(what_ + " may still be held (" + released.error().message + "): start " +
        name_text(options_.id) + " again, or free it with: " + release_line());
    if (outcome.status == 0) outcome.status = static_cast<int>(ExitStatus::unreachable);
    return outcome;
  }

  const Arguments& arguments_;
  std::string name_;
  std::string what_;  // "the permit of upgrades"
  std::string label_;
  PermitOptions options_;
  Settling settling_;
  bool agreed_ = false;
  bool waits_for_lock_ = false;
  bool nothing_left_ = false;  // for --resume
};

}  // namespace

int run_semaphore(const Invocation& invocation) {
  const Arguments& arguments = invocation.arguments;
  if (arguments.operands.empty()) {
    const bool lists = arguments.is_set("status") && !arguments.is_set("watch");
    if (lists && arguments.command.empty()) return list_semaphores(arguments);
    return fail({Errc::invalid_argument,
                 "conclave semaphore needs a NAME; --status without one shows all semaphores"});
  }
  const std::string& name = arguments.operands.front();
  if (Result<void> good = semaphore::check_part("name", name); !good) return fail(good.error());
  // Reports a wrong field before anything is asked of the store.
  if (const auto limit = with_named_fields(arguments, {}); !limit) return fail(limit.error());
  if (const auto status = operate_semaphore(arguments, name)) return *status;
  if (arguments.command.empty()) {
    return fail({Errc::invalid_argument,
                 names_limit(arguments)
                     ? "there is no COMMAND. To change a limit, use --set-limit; --zone-limit, "
                       "--fleet and --failure-budget go with it"
                     : "conclave semaphore needs a COMMAND, or one of --status, --set-limit, "
                       "--release, --freeze, --unfreeze, --forget"});
  }
  auto options = permit_options(arguments);
  if (!options) return fail(options.error());
  auto settling = Settling::prepare(invocation);
  if (!settling) return fail(settling.error());
  PermitVerb verb(arguments, std::move(*options), std::move(*settling));
  return run_turn<CommandPermit>(
      invocation,
      {.what = verb.what(),
       .wait = [&](Client& client, Session& session,
                   const WaitTerms& terms) { return verb.wait(client, session, terms); },
       .obstacle = [&](Client& client) { return verb.obstacle(client); },
       .holding = [&](const CommandPermit& permit) { return verb.holding(permit); },
       .give_up = [&](CommandPermit& permit) { return verb.give_up(permit); },
       .after_command =
           [&](CommandPermit& permit, const CommandRun& run, Outcome outcome,
               const Signals& signals) {
             return verb.after_command(permit, run, outcome, signals);
           }});
}

}  // namespace conclave::cli
