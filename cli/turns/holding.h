#pragma once

#include <functional>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/cli/signals.h"
#include "conclave/cli/turns/supervised.h"
#include "conclave/cli/verbs/context.h"
#include "conclave/runner/guardian/guarded_command.h"
#include "conclave/runner/guardian/notice.h"
#include "conclave/runner/run_end.h"
#include "conclave/session/session.h"

namespace conclave::cli {

// Shared by `lock`, `elect` and `semaphore`: each waits for a turn, and holds it while a command
// runs or until a signal comes.

// The lock, the leadership or the permit that is held.
struct Holding {
  std::string what;  // "the lock deploy", for messages
  std::function<Instant()> valid_until;
  std::stop_token lost;
  std::vector<std::pair<std::string, std::string>> environment;  // for the command
  std::stop_token asked_back{};  // fires when the turn is to be given up in good order
};

// Says on stderr why a wait failed, and returns the exit status for it. If another process holds
// the turn, `obstacle` returns who: "the lock deploy is held by …", or "" if unknown. --quiet
// suppresses that.
int wait_failed(const Arguments& arguments, const std::string& what, const Error& error,
                const std::function<std::string()>& obstacle);

// Whether the command may start now. If too little of the lease is left, waits until the lease is
// renewed or lost. Also returns true once `stop` is requested.
bool can_start_command(const Holding& holding, Duration ttl, const std::stop_token& stop);

// Runs the command until it ends, and passes each renewal to its guardian. Ends the command if the
// holding is lost.
CommandEnd run_while_held(GuardedCommand& command, const Holding& holding, Duration ttl,
                          const Signals& signals);
// Blocks until a signal asks for an end (true) or the holding is lost (false).
bool hold_until_signal(const Holding& holding, const Signals& signals);

using runner::Outcome;
// Determines how this process ends after its command. If the exit status alone does not explain
// that, prints the reason on stderr.
Outcome outcome_of(const CommandEnd& end, const Holding& holding, const std::string& command);

}  // namespace conclave::cli
