#include "conclave/once/once.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include <unistd.h>

#include "conclave/cli/once/once_text.h"
#include "conclave/cli/signals.h"
#include "conclave/cli/turns/holding.h"
#include "conclave/cli/turns/queue_text.h"
#include "conclave/cli/turns/turn_wait.h"
#include "conclave/cli/verbs/recipe_rights.h"
#include "conclave/cli/verbs/verb_table.h"
#include "conclave/machine/actions.h"
#include "conclave/runner/guardian/guarded_command.h"
#include "conclave/runner/guardian/notice.h"

namespace conclave::cli {
namespace {

// The longest wait for others, so that its end can be represented as a time.
constexpr std::chrono::milliseconds kLongestWait = std::chrono::hours(8760);
// How long to try to record the end of a run while the store cannot be reached. Without the record,
// the job is repeated.
constexpr std::chrono::seconds kRecordFor(60);
// For an election, and for the store to notice that a lease has expired.
constexpr std::chrono::seconds kLeaseSlack(5);

int list_jobs(const Arguments& arguments) {
  const std::string format = arguments.text("write-out");
  if (format != "simple" && format != "json") {
    return fail({Errc::invalid_argument, "--list goes with --write-out simple or json"});
  }
  if (!arguments.command.empty()) {
    return fail({Errc::invalid_argument, "--list runs no COMMAND: " + arguments.command.front()});
  }
  const std::string name = arguments.operands.empty() ? "" : arguments.operands.front();
  auto client = connect(arguments);
  if (!client) return fail(client.error());
  const auto list = Once::list(*client, name);
  if (!list) return fail(list.error());
  return print(format == "json" ? jobs_json(*list) : jobs_text(name, *list));
}

Result<OnceOptions> once_options(const Arguments& arguments) {
  const auto wrong = [](const char* what) { return Error{Errc::invalid_argument, what}; };
  if (arguments.operands.empty()) return wrong("once needs a NAME, or --list");
  if (!arguments.has("every")) {
    return wrong("--every is missing: the time from one run to the next, as in --every 1h");
  }
  if (arguments.command.empty()) return wrong("once needs a COMMAND to run, after --");
  const std::string label = arguments.text("label");
  OnceOptions options{.every = arguments.duration("every"),
                      .attempts = static_cast<int>(
                          std::clamp<std::int64_t>(arguments.number("attempts"), 0, 1'000'000)),
                      .standby = arguments.is_set("standby"),
                      .label = label.empty() ? arguments.command.front() : label};
  if (auto good = Once::check(arguments.operands.front(), options); !good) return good.error();
  return options;
}

Holding holding_of(const ActiveRun& run, const std::string& name) {
  const JobRun& record = run.record();
  Holding holding;
  holding.what = "the lock of the job " + name_text(name);
  holding.valid_until = [&run] { return run.lock().valid_until(); };
  holding.lost = run.lock().lost();
  holding.environment = {{"CONCLAVE_FENCE", std::to_string(run.lock().fence().revision)},
                         {"CONCLAVE_JOB_NAME", name},
                         {"CONCLAVE_TICK", std::to_string(record.tick_ms / 1000)},
                         {"CONCLAVE_ATTEMPT", std::to_string(record.attempt)}};
  return holding;
}

// Asks whether the job is due. If it is, runs the command and records how it has ended.
Outcome run_if_due(const Arguments& arguments, const OnceOptions& options, std::chrono::seconds ttl,
                   Client& client, GuardedCommand& command, const Signals& signals) {
  const std::string& name = arguments.operands.front();
  const bool tells = !arguments.is_set("quiet") && ::isatty(STDERR_FILENO) == 1;
  const auto ask = [&](Client&, Session& session, WaitTerms terms) {
    // Under cron all output is sent as a mail, so a process that only stands by prints nothing
    // there.
    if (!tells) terms.tell = nullptr;
    if (terms.only_if_free) terms.deadline = BootClock::now();
    OnceOptions asked = options;
    // A store that returns starts all leases anew, also that of a run which the outage has ended.
    // So only a run that outlives its lease is under way.
    if (terms.after_outage && !asked.standby) {
      asked.standby = true;
      const Instant expired = BootClock::now() + ttl + kLeaseSlack;
      terms.deadline = std::min(terms.deadline.value_or(expired), expired);
    }
    return Once(session, name, asked).begin(queue_options(name, terms));
  };
  StopOnSignal waiting(signals);
  TurnWait wait(arguments, "the job " + name_text(name), ttl, waiting.token());
  const Instant period_end = BootClock::now() + std::min(options.every, kLongestWait);
  wait.end_by(period_end);
  auto won = wait.win<TickAnswer>(client, ask);
  const auto signal = waiting.finish();
  if (signal) return {.signal = *signal};
  if (!won) {
    Error error = won.error();
    // The command has not started, so a lost session means that the store could not be reached.
    if (error.code == Errc::session_lost) error.code = Errc::unavailable;
    return {.status = fail(with_needed_rights(arguments, error))};
  }
  if (!won->turn.run) {
    // A period that is left out is worth a mail from one of the machines.
    const bool news = won->turn.first_to_notice && !arguments.is_set("quiet");
    if (tells || news) try_to_tell(not_here_text(name, won->turn));
    return {};
  }
  ActiveRun& run = *won->turn.run;
  const std::string early = early_text(name, run.record());
  if (tells && !early.empty()) remark(early);
  const Holding holding = holding_of(run, name);
  const CommandEnd end = run_while_held(command, holding, ttl, signals);
  const Outcome outcome = outcome_of(end, holding, arguments.command.front());
  // If the store cannot be reached, a signal ends this wait, too.
  const StopOnSignal recording(signals);
  Result<void> recorded = run.finish(outcome.status, kRecordFor);
  // While the store is only full, the lock keeps others from repeating the run in this period.
  while (!recorded && machine::is_store_full(recorded.error()) && BootClock::now() < period_end) {
    recorded = run.finish(outcome.status, kRecordFor);
  }
  if (!recorded) {
    remark(name_text(name) +
           " may be repeated: the store does not know how it ended: " + recorded.error().message);
  }
  return outcome;
}

}  // namespace

int run_once(const Invocation& invocation) {
  const Arguments& arguments = invocation.arguments;
  if (arguments.is_set("list")) return list_jobs(arguments);
  const auto once = once_options(arguments);
  if (!once) return fail(once.error());
  const auto ttl = ttl_of(arguments);
  if (!ttl) return fail(ttl.error());
  const auto guard = guard_options(arguments);
  if (!guard) return fail(guard.error());
  auto command = GuardedCommand::prepare(arguments.command, *guard, invocation.command_line);
  if (!command) return fail(command.error());
  // This may ask for a password. Signals are blocked only afterwards, so that ^C ends the question.
  auto options = client_options(arguments);
  if (!options) return fail(options.error());
  const Signals signals(/*with_command=*/true);
  ignore_broken_pipes();
  // In a scope of its own: session and client are closed before a signal ends this process.
  const Outcome outcome = [&]() -> Outcome {
    auto client = Client::connect(std::move(*options));
    if (!client) return {.status = fail(client.error())};
    return run_if_due(arguments, *once, *ttl, *client, *command, signals);
  }();
  if (outcome.signal != 0) die_by(outcome.signal);
  return outcome.status;
}

}  // namespace conclave::cli
