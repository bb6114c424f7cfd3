#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "conclave/cli/turns/holding.h"
#include "conclave/cli/turns/turn_wait.h"
#include "conclave/cli/verbs/verb_table.h"
#include "conclave/client/grpc/own_program.h"

namespace conclave::cli {

// The parts in which `lock`, `elect` and `semaphore` differ. `Turn` is the class of what is held:
// Lock, Leadership or CommandPermit.
template <class Turn>
struct TurnVerb {
  std::string what;  // "the lock deploy", for messages
  std::function<Result<Turn>(Client&, Session&, const WaitTerms&)> wait;
  // Says who holds the turn after a wait that failed: "the lock deploy is held by …"; "" if
  // unknown.
  std::function<std::string(Client&)> obstacle;
  std::function<Holding(const Turn&)> holding;
  std::function<Result<void>(Turn&)> give_up;
  // If there is no command, prints the key that is held. Returns the exit status.
  std::function<int(Client&, const Turn&)> print{};
  // Releases the turn after the command has ended, unless it is lost. If empty, give_up() is
  // called. Returns how this process has to end.
  std::function<Outcome(Turn&, const CommandEnd&, Outcome, const Signals&)> after_command{};
};

// Makes the Holding for a turn with a fence, including the variables for the command.
// `name_variable`: the variable for `name`.
template <class Turn>
Holding fenced_holding(const Turn& turn, const std::string& what, const std::string& name_variable,
                       const std::string& name) {
  Holding holding;
  holding.what = what;
  holding.valid_until = [&turn] { return turn.valid_until(); };
  holding.lost = turn.lost();
  const std::string fence = std::to_string(turn.fence().revision);
  holding.environment = {{"CONCLAVE_FENCE", fence},
                         {name_variable, name},
                         {"ETCD_LOCK_KEY", turn.key()},
                         {"ETCD_LOCK_REV", fence}};
  return holding;
}

// Waits for the turn, holds it while the command runs or until a signal comes, and releases it.
template <class Turn>
Outcome hold_turn(const Arguments& arguments, const TurnVerb<Turn>& verb, std::chrono::seconds ttl,
                  Client& client, std::optional<GuardedCommand>& command, const Signals& signals) {
  StopOnSignal waiting(signals);
  const auto is_usable = [&](Turn& turn) {
    if (!command || can_start_command(verb.holding(turn), ttl, waiting.token())) return true;
    static_cast<void>(verb.give_up(turn));
    return false;
  };
  auto won = TurnWait(arguments, verb.what, ttl, waiting.token())
                 .template win<Turn>(client, verb.wait, is_usable);
  const auto signal = waiting.finish();
  if (!won) {
    if (signal) return {.signal = *signal};
    return {.status = wait_failed(arguments, verb.what, won.error(),
                                  [&] { return verb.obstacle(client); })};
  }
  Turn& turn = won->turn;
  if (signal) {
    static_cast<void>(verb.give_up(turn));
    return {.signal = *signal};
  }
  const Holding holding = verb.holding(turn);
  Outcome outcome;
  if (command) {
    const CommandEnd end = run_while_held(*command, holding, ttl, signals);
    outcome = outcome_of(end, holding, arguments.command.front());
    const bool cut_off = end.cause == EndCause::lost || end.cause == EndCause::deadline;
    // The guardian ends the command some time before the turn is lost.
    const bool held = !cut_off || !holding.lost.stop_requested();
    if (verb.after_command && held) return verb.after_command(turn, end, outcome, signals);
    if (cut_off) {
      // Nothing can be released any more, but give_up() returns the reason for the loss.
      const auto given_up = holding.lost.stop_requested() ? verb.give_up(turn) : Result<void>();
      if (!given_up) remark(given_up.error().message);
      return outcome;
    }
  } else {
    outcome.status = verb.print(client, turn);
    if (outcome.status == 0 && !hold_until_signal(holding, signals)) {
      return {.status = fail({Errc::not_held, "lost " + verb.what})};
    }
  }
  if (const auto given_up = verb.give_up(turn); !given_up) {
    remark(verb.what + " ends with its lease only: " + given_up.error().message);
  }
  return outcome;
}

// Runs the verb, whose own arguments are already checked.
template <class Turn>
int run_turn(const Invocation& invocation, const TurnVerb<Turn>& verb) {
  const Arguments& arguments = invocation.arguments;
  if (auto printer = printer_of(arguments); !printer) return fail(printer.error());
  const auto ttl = ttl_of(arguments);
  if (!ttl) return fail(ttl.error());
  if (const auto status = conflict_status_of(arguments); !status) return fail(status.error());
  const auto guard = guard_options(arguments);
  if (!guard) return fail(guard.error());
  std::optional<GuardedCommand> command;
  if (!arguments.command.empty()) {
    auto prepared = GuardedCommand::prepare(arguments.command, *guard, invocation.command_line);
    if (!prepared) return fail(prepared.error());
    command.emplace(std::move(*prepared));
  }
  // This may ask for a password. Signals are blocked only afterwards, so that ^C ends the question.
  auto options = client_options(arguments);
  if (!options) return fail(options.error());
  const Signals signals(command.has_value());
  ignore_broken_pipes();
  client::keep_grpc_until_exit();
  client::turn_off_bandwidth_probes();
  // In a scope of its own: session and client are closed before a signal ends this process.
  const Outcome outcome = [&]() -> Outcome {
    auto client = Client::connect(std::move(*options));
    if (!client) return {.status = fail(client.error())};
    return hold_turn(arguments, verb, *ttl, *client, command, signals);
  }();
  if (outcome.signal != 0) die_by(outcome.signal);
  return outcome.status;
}

}  // namespace conclave::cli
