#include "conclave/base/os/program_start.h"

#include <csignal>

#include <fcntl.h>
#include <sys/wait.h>
#include <unistd.h>

namespace conclave {
namespace {

// The terminal sends the signals of its keys (^C) to the whole foreground group, so the child has
// them already.
bool has_reached_child(const siginfo_t& info) {
  return info.si_code == SI_KERNEL && info.si_signo != SIGHUP;
}

// Reaps all ended processes, and ends this process if `child` is among them.
void reap_and_exit_with(pid_t child) {
  for (;;) {
    int status = 0;
    const pid_t ended = ::waitpid(-1, &status, WNOHANG);
    if (ended <= 0) return;
    if (ended != child) continue;
    ::_exit(WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status));
  }
}

}  // namespace

void occupy_standard_descriptors() {
  int fd = -1;
  do {
    // open() takes the lowest free number. "/" exists in every container.
    fd = ::open("/", O_PATH | O_CLOEXEC);
  } while (fd >= 0 && fd <= STDERR_FILENO);
  if (fd >= 0) ::close(fd);
}

void serve_as_first_process() {
  // While SIGCHLD is ignored, which is inherited, the kernel discards the children's exit statuses.
  ::signal(SIGCHLD, SIG_DFL);
  if (::getpid() != 1) return;
  sigset_t all;
  sigset_t before;
  sigfillset(&all);
  ::sigprocmask(SIG_SETMASK, &all, &before);
  const pid_t child = ::fork();
  if (child <= 0) {
    // This is the child or, if fork() failed, pid 1 itself, which then does not reap orphans.
    ::sigprocmask(SIG_SETMASK, &before, nullptr);
    return;
  }
  for (;;) {
    siginfo_t info{};
    const int signal = ::sigwaitinfo(&all, &info);
    if (signal == SIGCHLD) {
      reap_and_exit_with(child);
    } else if (signal > 0 && !has_reached_child(info)) {
      ::kill(child, signal);
    }
  }
}

}  // namespace conclave
