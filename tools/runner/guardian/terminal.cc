#include "conclave/runner/guardian/terminal.h"

#include <algorithm>
#include <chrono>
#include <csignal>
#include <utility>

#include <fcntl.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "conclave/base/os/signal_mask.h"
#include "conclave/runner/guardian/message.h"
#include "conclave/runner/guardian/notice.h"
#include "conclave/runner/guardian/process_tree.h"

namespace conclave {
namespace {

// How long to wait for another `conclave` of the job to give up the terminal, before stopping the
// job.
constexpr std::chrono::milliseconds kTimeToYield{300};
// How long the supervisor stays stopped with its job, so that its parent can notice.
constexpr std::chrono::milliseconds kSupervisorStop{200};
// How long SIGCONT is repeated after kSupervisorStop, because the supervisor may stop late.
constexpr std::chrono::seconds kRepeatContinue{1};
// The time from the job's stop to the message that COMMAND waits for the terminal.
constexpr std::chrono::seconds kTellWaitAfter{1};
// While COMMAND waits for the terminal, how often to check whether the job has lost its shell.
constexpr std::chrono::seconds kCheckJobEvery{1};
// How long a COMMAND that was continued is watched for processes that stop themselves.
constexpr std::chrono::seconds kKeepRunning{2};
// Reports of Ctrl-Z within this time count as one keypress.
constexpr std::chrono::milliseconds kSameSuspension{500};
// If COMMAND fails within this time after a keypress, the keypress counts as the cause.
constexpr std::chrono::seconds kTimeToTidy{10};

bool has_file_type(int descriptor, mode_t type) {
  struct stat status {};
  return ::fstat(descriptor, &status) == 0 && (status.st_mode & S_IFMT) == type;
}

// Whether no other process of the job is likely to need the terminal. If another process used the
// terminal, it would be stopped with its calling script, and the shell would notice. Without a
// script, a pager can ask for the terminal later, and Ctrl-C spares `tee` while COMMAND cleans up.
bool is_only_user(pid_t supervisor, pid_t job) {
  const bool reads_terminal = ::tcgetpgrp(STDIN_FILENO) >= 0;
  if (supervisor == job) return reads_terminal || has_file_type(STDIN_FILENO, S_IFREG);
  return reads_terminal && !has_file_type(STDOUT_FILENO, S_IFIFO);
}

// Reports signals on the connection until it is shut down, including those that are pending then. A
// byte received on the connection makes the listener continue its process group.
[[noreturn]] void run_listener(int connection) {
  ::prctl(PR_SET_NAME, kListenerName);
  const sigset_t heard =
      signal_set({SIGINT, SIGQUIT, SIGHUP, SIGTSTP, SIGTTIN, SIGTTOU, SIGWINCH, kTerminalRequest});
  const int signals = ::signalfd(-1, &heard, SFD_NONBLOCK);
  for (;;) {
    pollfd sources[2] = {{connection, POLLIN, 0}, {signals, POLLIN, 0}};
    ::poll(sources, 2, -1);
    signalfd_siginfo info{};
    while (::read(signals, &info, sizeof(info)) > 0) ::send(connection, &info, sizeof(info), 0);
    if (sources[0].revents == 0) continue;
    if (char order = 0; ::recv(connection, &order, 1, 0) <= 0) ::_exit(0);
    ::kill(0, SIGCONT);
  }
}

}  // namespace

UniqueFd open_terminal() {
  return UniqueFd(::open("/dev/tty", O_RDONLY | O_NONBLOCK | O_CLOEXEC));
}

void pass_key_to_own_group(int signal) {
  ::kill(0, kTerminalRequest);
  ::kill(0, signal);
}

SharedTerminal::SharedTerminal(pid_t supervisor, bool may_lend_at_start) : supervisor_(supervisor) {
  job_ = supervisor != 0 ? ::getpgid(supervisor) : -1;
  if (job_ >= 0) terminal_ = open_terminal();
  command_waits_ = exists() && may_lend_at_start && is_only_user(supervisor, job_);
}

void SharedTerminal::prepare_command() const {
  if (!exists() || command_waits_ || ::tcgetpgrp(terminal_.get()) != job_) return;
  // bash ignores these signals in `$(…)`. COMMAND's reads would then fail without our noticing.
  ::signal(SIGTTIN, SIG_DFL);
  ::signal(SIGTTOU, SIG_DFL);
}

void SharedTerminal::begin(pid_t command) {
  command_ = command;
  int pair[2];
  if (!exists() || ::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) != 0) return;
  connection_ = UniqueFd(pair[0]);
  const UniqueFd listeners_end(pair[1]);
  const pid_t child = ::fork();
  if (child == 0) {
    connection_.reset();
    run_listener(listeners_end.get());
  }
  listener_ = std::max(child, 0);
  if (child > 0) ::setpgid(child, command);
  attend();
}

void SharedTerminal::end() {
  if (!exists()) return;
  ended_at_ = std::min(ended_at_, BootClock::now());
  command_waits_ = false;
  hand_to(job_);
  attend();
  ::shutdown(connection_.get(), SHUT_WR);
}

void SharedTerminal::hear_listener() {
  signalfd_siginfo info{};
  ssize_t size = 0;
  while ((size = ::recv(fd(), &info, sizeof(info), MSG_DONTWAIT)) > 0) on_signal(info);
  if (size == 0) connection_.reset();
}

void SharedTerminal::on_listener_status(int wait_status) {
  if (WIFSTOPPED(wait_status)) {
    ::kill(listener_, SIGCONT);
    return;
  }
  hear_listener();
  listener_ = 0;
}

void SharedTerminal::on_signal(const signalfd_siginfo& signal) {
  const auto number = static_cast<int>(signal.ssi_signo);
  const bool is_from_terminal = signal.ssi_code == SI_KERNEL;
  if (number == SIGWINCH) {
    if (is_from_terminal) signal_job(SIGWINCH);
    return;
  }
  if (!asks_for_end(number)) on_command_stop(number == kTerminalRequest ? SIGTTIN : number);
  if (number == kTerminalRequest) last_request_ = signal;
  if (asks_for_end(number)) {
    last_end_ = signal;
    is_last_end_new_ = true;
  }
  // Pending signals are read in numerical order, so the request and the keypress come in any order.
  if (last_end_.ssi_code == SI_KERNEL ||
      (last_end_.ssi_pid != 0 && last_end_.ssi_pid == last_request_.ssi_pid)) {
    const auto key = static_cast<int>(last_end_.ssi_signo);
    if (is_ignored(key) || !std::exchange(is_last_end_new_, false)) return;
    key_ = new_key_ = key;
    key_at_ = BootClock::now();
  }
}

// A command may handle a keypress and go on: psql cancels a query, and Java prints its threads.
int SharedTerminal::key_that_ended(int wait_status) const {
  const int signal =
      WIFSIGNALED(wait_status) ? WTERMSIG(wait_status) : WEXITSTATUS(wait_status) - 128;
  if (signal == key_) return key_;
  return wait_status != 0 ? recent_key() : 0;
}

int SharedTerminal::recent_key() const {
  return ended_at_ < key_at_ + kTimeToTidy ? last_key() : 0;
}

int SharedTerminal::last_key() const {
  return key_ == SIGQUIT ? 0 : key_;
}

void SharedTerminal::pass_key_to_job(int signal) const {
  signal_job(kTerminalRequest);
  signal_job(signal);
}

void SharedTerminal::on_command_stop(int signal) {
  if (signal == SIGTSTP) {
    refuse_suspension();
    continue_command();
  } else if (exists() && (signal == SIGTTIN || signal == SIGTTOU)) {
    command_waits_ = true;
    if (std::exchange(command_is_stopped_, true)) return;
    stop_job_at_ = BootClock::now() + kTimeToYield;
    check_job_at_ = stop_job_at_;
    tell_wait_at_ = stop_job_at_ + kTellWaitAfter;
    const pid_t owner = ::tcgetpgrp(terminal_.get());
    if (owner != job_ && owner != command_) signal_job(kTerminalRequest);
  }
}

void SharedTerminal::on_job_stop(int signal) {
  if (!exists()) return;
  if (signal == SIGTSTP) {
    refuse_suspension();
    // Continue the job too, because COMMAND may depend on the rest of its pipeline.
    signal_job(SIGCONT);
  } else if (signal != kTerminalRequest || ::tcgetpgrp(terminal_.get()) == command_) {
    job_waits_ = true;
  }
}

bool SharedTerminal::attend() {
  const Instant now = BootClock::now();
  if (command_waits_ && command_is_stopped_ && now >= check_job_at_) {
    check_job_at_ = now + kCheckJobEvery;
    if (is_job_left_behind()) leave_session();
  }
  if (job_waits_ && hand_to(job_)) {
    job_waits_ = false;
    signal_job(SIGCONT);
  } else if (command_waits_ && hand_to(command_)) {
    command_waits_ = false;
    if (std::exchange(command_is_stopped_, false)) continue_command();
  }
  if (command_waits_ && command_is_stopped_) ask_job_for_terminal(now);
  const bool has_stopped_job = continue_supervisor_at_ != Instant::max();
  if (now >= continue_supervisor_at_) {
    ::kill(supervisor_, SIGCONT);
    if (now > continue_supervisor_at_ + kRepeatContinue) continue_supervisor_at_ = Instant::max();
  }
  const bool keeps_running = !command_waits_ && now < keep_running_until_;
  if (keeps_running && std::ranges::any_of(descendants(), is_stopped)) ::kill(-command_, SIGCONT);
  return job_waits_ || command_waits_ || keeps_running || has_stopped_job;
}

// Stops the job, as the kernel would if COMMAND were in the job's group. A shell, sudo or another
// `conclave` of the job then knows that the terminal is needed. The supervisor has a lease to
// renew, so it stops only for a moment.
void SharedTerminal::ask_job_for_terminal(Instant now) {
  if (now >= stop_job_at_) {
    stop_job_at_ = Instant::max();
    continue_supervisor_at_ = now + kSupervisorStop;
    ::sigqueue(supervisor_, SIGTTIN, {.sival_int = kFromGuardian});
    signal_job(SIGTTIN);
  }
  if (now < tell_wait_at_) return;
  tell_wait_at_ = Instant::max();
  tell_in_passing(
      "conclave: the command waits for the terminal; if it is in the background, type fg");
}

// Whether the job is in the background, and no shell can bring it back.
bool SharedTerminal::is_job_left_behind() const {
  const pid_t owner = ::tcgetpgrp(terminal_.get());
  if (owner < 0 || owner == job_ || owner == command_) return false;
  // Under `ssh -t`, the job leads the session, and is orphaned from its start. If the COMMAND of
  // another `conclave` has the terminal, the job will get the terminal back.
  if (job_ == ::getsid(0) && guardian_above(owner) != 0) return false;
  return is_orphaned(job_) && ::tcgetpgrp(terminal_.get()) == owner;
}

// If an orphaned process group uses the terminal, the kernel fails the call instead of stopping the
// group. This process leaves the session, which orphans COMMAND's group like the job. The terminal
// then looks closed to this process, so attend() continues COMMAND.
void SharedTerminal::leave_session() {
  ::setpgid(0, command_);  // setsid() refuses the leader of a group
  has_left_session_ = ::setsid() > 0;
  if (!has_left_session_) ::setpgid(0, 0);
}

// In a container the group id can be 0 or 1, which kill() would take for our group or for everyone.
void SharedTerminal::signal_job(int signal) const {
  ::kill(job_ > 1 ? -job_ : supervisor_, signal);
}

// Gives the terminal to `group`. False if a third group has it. A closed terminal counts as given.
bool SharedTerminal::hand_to(pid_t group) const {
  const pid_t owner = ::tcgetpgrp(terminal_.get());
  if (owner != job_ && owner != command_) return owner < 0;
  ::tcsetpgrp(terminal_.get(), group);
  return true;
}

// Programs such as sudo and less catch the signal, tidy up, and only then stop themselves.
void SharedTerminal::continue_command() {
  ::kill(-command_, SIGCONT);
  // Ask the listener: only a process in the session may continue another user's, such as sudo.
  if (has_left_session_) ::send(fd(), "c", 1, MSG_DONTWAIT | MSG_NOSIGNAL);
  if (exists()) keep_running_until_ = BootClock::now() + kKeepRunning;
}

// Refuses to suspend the command, because it would keep the lock while it is suspended.
void SharedTerminal::refuse_suspension() {
  const Instant now = BootClock::now();
  // One keypress may be reported both by the listener and by COMMAND's status.
  if (now < std::exchange(refused_at_, now) + kSameSuspension) return;
  tell_in_passing("conclave: the command cannot be suspended, because others may depend on it");
}

}  // namespace conclave
