#include "conclave/runner/guardian/terminal.h"

#include <fcntl.h>
#include <unistd.h>

#include "conclave/base/os/unique_fd.h"

namespace conclave {

bool is_terminal_job(pid_t group) {
  if (::tcgetpgrp(STDIN_FILENO) >= 0) return true;
  return group != ::getsid(0) &&
         UniqueFd(::open("/dev/tty", O_RDONLY | O_NONBLOCK | O_CLOEXEC)).valid();
}

void TerminalLoan::lend_to(pid_t command_group) {
  if (::tcgetpgrp(STDIN_FILENO) == job_) ::tcsetpgrp(STDIN_FILENO, command_group);
}

void TerminalLoan::take_back(pid_t command_group) {
  if (::tcgetpgrp(STDIN_FILENO) == command_group) ::tcsetpgrp(STDIN_FILENO, job_);
}

}  // namespace conclave
