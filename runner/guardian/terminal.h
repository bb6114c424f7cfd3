#pragma once

#include <sys/types.h>

namespace conclave {

// Whether a terminal deals with that process group of this session: a shell runs it as a job, or
// it has the terminal as its standard input.
bool is_terminal_job(pid_t group);

// Lends the terminal on standard input, if there is one and this job has it, to the command's
// process group, so that the command can read from it and gets ^C and ^Z itself. Gives it back
// afterwards.
//
// The calling thread must block or ignore SIGTTOU, because it acts from the background.
class TerminalLoan {
 public:
  // `job` is the process group that the shell knows.
  explicit TerminalLoan(pid_t job) : job_(job) {}

  void lend_to(pid_t command_group);
  void take_back(pid_t command_group);

 private:
  pid_t job_;
};

}  // namespace conclave
