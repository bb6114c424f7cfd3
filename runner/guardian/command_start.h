#pragma once

#include <string>
#include <utility>
#include <vector>

#include <sys/types.h>

#include "conclave/runner/guardian/terminal.h"

namespace conclave {

struct CommandStart {
  pid_t pid = -1;
  int error_number = 0;  // errno if the command could not be run; no process is left then
};

// How a command is run.
struct CommandSetting {
  std::vector<std::pair<std::string, std::string>> environment;  // beside this process's own
  // 0: a new group, which gets the terminal.
  pid_t process_group = 0;
  bool outlasts_readers = false;  // see GuardOptions
};

// Forks and runs `command` (looked up in PATH), with no signal blocked. If this process is killed,
// the kernel kills the command. Blocks until exec has succeeded or failed. Only for a process with
// one thread.
CommandStart start_command(const std::vector<std::string>& command, const CommandSetting& setting,
                           TerminalLoan& terminal);

}  // namespace conclave
