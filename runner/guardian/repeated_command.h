#pragma once

#include <optional>
#include <span>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "conclave/runner/guardian/guarded_command.h"

namespace conclave {

// Prepares a command for run_once(). Processes that a run leaves behind, such as a gateway, run on.
// Call this while the process has only one thread: it forks. Errors: io: the kernel refuses.
inline Result<GuardedCommand> prepare_repeated(const std::vector<std::string>& words,
                                               std::span<char> command_line) {
  return GuardedCommand::prepare(words, {.leave_running = true, .repeated = true}, command_line);
}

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
