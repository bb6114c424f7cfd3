#pragma once

#include <optional>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "conclave/runner/guardian/guarded_command.h"

namespace conclave {

// Runs a command that was prepared with GuardOptions::repeated once, and blocks until it has ended.
// On a stop request or at `deadline` the command is ended: SIGTERM and, after 2 s, SIGKILL.
CommandEnd run_once(GuardedCommand& command,
                    std::vector<std::pair<std::string, std::string>> environment,
                    const std::stop_token& stop, Instant deadline = Instant::max());

// The two halves of run_once(). await_end() returns nothing if the command still runs at `deadline`
// or at a stop request, and does not end it.
void start_once(GuardedCommand& command,
                std::vector<std::pair<std::string, std::string>> environment);
std::optional<CommandEnd> await_end(GuardedCommand& command, const std::stop_token& stop,
                                    Instant deadline);

}  // namespace conclave
