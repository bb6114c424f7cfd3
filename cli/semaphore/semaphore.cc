#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "conclave/cli/args/run_access.h"
#include "conclave/cli/args/semaphore_flags.h"
#include "conclave/cli/exit_status.h"
#include "conclave/cli/format/text.h"
#include "conclave/cli/semaphore/command_permit.h"
#include "conclave/cli/semaphore/permit_wait.h"
#include "conclave/cli/semaphore/semaphore_operator.h"
#include "conclave/cli/semaphore/settling.h"
#include "conclave/cli/turns/held_turn.h"
#include "conclave/cli/turns/queue_text.h"
#include "conclave/cli/verbs/verb_table.h"
#include "conclave/runner/run_end.h"
#include "conclave/semaphore/entries.h"

namespace conclave::cli {
namespace {

// Does with the permit what runner/run_end.h decides, and says so.
class PermitUse {
 public:
  PermitUse(const Arguments& arguments, const PermitWaiting& waiting, Settling settling)
      : arguments_(arguments),
        name_(waiting.name()),
        id_(waiting.options().id),
        what_(waiting.what()),
        durable_(waiting.options().durable),
        settling_(std::move(settling)) {}

  Holding holding(const CommandPermit& permit) const {
    Holding holding;
    holding.what = what_;
    holding.valid_until = [&permit] { return permit.valid_until(); };
    holding.lost = permit.lost();
    holding.environment = connection_variables(arguments_);
    const RunAccess access{.semaphore = name_, .id = id_, .guards = permit.guards()};
    for (auto& variable : access.variables()) holding.environment.push_back(std::move(variable));
    holding.environment.emplace_back("CONCLAVE_SLOT", std::to_string(permit.slot()));
    // Also if it is empty, so that the command does not inherit that of an outer semaphore.
    holding.environment.emplace_back(kCheckpointFileVariable, permit.checkpoint_file().string());
    return holding;
  }

  Outcome after_command(CommandPermit& permit, const CommandEnd& end, Outcome outcome,
                        const Signals& signals) {
    if (runner::came_too_late(end)) {
      static_cast<void>(permit.give_up());
      return outcome;
    }
    runner::RunEnding ending{.end = end, .durable = durable_};
    runner::RunResult result = runner::result_of(ending);
    if (result.is_success()) {
      const Settling::End settled = settling_.wait(holding(permit), signals, end.signal);
      if (settled.how == runner::Settled::lost) return lost_while_settling(permit);
      ending.settled = settled.how;
      result = runner::result_of(ending);
      if (settled.signal != 0) outcome = {.signal = settled.signal};
      if (settled.how == runner::Settled::check_cannot_run) {
        remark(result.failure);
        outcome = {.status = static_cast<int>(ExitStatus::failed)};
      }
    }
    if (!result.is_pause()) {
      // While the store is unreachable, a signal ends the attempts to tell it the result.
      StopOnSignal finishing(signals);
      // A signal that has ended the command also asks this process to end soon.
      std::stop_source at_once;
      at_once.request_stop();
      const bool hurries = end.signal != 0 && !arguments_.is_set("pinned");
      const Result<void> told =
          permit.finish(result, hurries ? at_once.get_token() : finishing.token());
      if (!told) return not_finished(told.error(), outcome);
    }
    if (!result.frees) remark(stays_held());
    return outcome;
  }

  Result<void> give_up(CommandPermit& permit) const {
    Result<void> given_up = permit.give_up();
    // The session is lost, but not the durable permit.
    if (!given_up && durable_ && permit.held()) return Error{given_up.error().code, stays_held()};
    if (given_up && arguments_.is_set("pinned")) remark(stays_held());
    return given_up;
  }

 private:
  std::string stays_held() const {
    return what_ + " stays held for " + name_text(id_) +
           ", so that its run can go on: start it again, or free it with: " + release_line();
  }
  std::string release_line() const {
    return "conclave semaphore " + shell_word(name_) + " --release " + shell_word(id_);
  }

  Outcome lost_while_settling(CommandPermit& permit) const {
    Result<void> given_up = give_up(permit);
    remark("lost " + what_ + " before it had settled" +
           (given_up ? "" : " (" + given_up.error().message + ")") + "; " +
           arguments_.command.front() + " had succeeded");
    return {.status = static_cast<int>(ExitStatus::lost)};
  }

  Outcome not_finished(const Error& error, Outcome outcome) const {
    if (!durable_) {
      remark(what_ + " ends with its lease only: " + error.message);
      return outcome;
    }
    const bool taken = error.code == Errc::not_held;
    // Only a release ends a durable permit, so the user is told.
    remark(taken ? "lost " + what_ + " before the result was recorded: " + error.message
                 : what_ + " may still be held (" + error.message + "): start " + name_text(id_) +
                       " again, or free it with: " + release_line());
    if (outcome.status == 0) {
      outcome.status = static_cast<int>(taken ? ExitStatus::lost : ExitStatus::unreachable);
    }
    return outcome;
  }

  const Arguments& arguments_;
  std::string name_;
  std::string id_;
  std::string what_;  // "the permit of upgrades"
  bool durable_;
  Settling settling_;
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
  auto waiting = PermitWaiting::prepare(arguments);
  if (!waiting) return fail(waiting.error());
  auto settling = Settling::prepare(invocation);
  if (!settling) return fail(settling.error());
  PermitUse use(arguments, *waiting, std::move(*settling));
  using Turn = std::unique_ptr<CommandPermit>;
  return run_turn<Turn>(
      invocation,
      {.what = waiting->what(),
       .wait = [&](Client& client, Session& session,
                   const WaitTerms& terms) { return waiting->wait(client, session, terms); },
       .obstacle = [&](Client& client) { return waiting->obstacle(client); },
       .holding = [&](const Turn& permit) { return use.holding(*permit); },
       .give_up = [&](Turn& permit) { return use.give_up(*permit); },
       .after_command =
           [&](Turn& permit, const CommandEnd& end, Outcome outcome, const Signals& signals) {
             return use.after_command(*permit, end, outcome, signals);
           }});
}

}  // namespace conclave::cli
