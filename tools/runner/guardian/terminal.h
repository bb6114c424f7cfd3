#pragma once

#include <csignal>
#include <utility>

#include <sys/signalfd.h>
#include <sys/types.h>

#include "conclave/base/clock.h"
#include "conclave/base/os/unique_fd.h"

namespace conclave {

// The guardian attaches this value to a signal that it queues for the supervisor. The supervisor
// then treats the signal as if the terminal had sent it.
inline constexpr int kFromGuardian = 0x6b6579;

// A `conclave` process sends this signal to ask another `conclave` process for their terminal. If
// the sender also sends SIGINT, the pair reports a keypress instead. Other programs ignore SIGURG.
inline constexpr int kTerminalRequest = SIGURG;

// Opens the controlling terminal, even if stdin is redirected. Returns an invalid fd on failure.
UniqueFd open_terminal();

// Forwards the signal of a keypress, such as SIGINT, to this process's group. If this process runs
// under an outer `conclave`, the outer guardian then treats the signal as a keypress too.
void pass_key_to_own_group(int signal);

// Lets two process groups, the shell's job and COMMAND, share one terminal. As long as either group
// is in the foreground, the terminal goes to the group that needs it.
//
// The kernel signals keypresses, and background use of the terminal, only to the affected group. So
// the supervisor reports the job's signals, and a small process, the *listener*, reports those of
// COMMAND's group. Without a terminal there is no listener, and only SIGTSTP has an effect.
//
// The table lists the states, several of which can hold at once. "Ours" means that one of the two
// groups has the terminal. terminal.cc defines the delays.
//
//   State          Member               Begins when              Ends when
//   -------------  -------------------  -----------------------  --------------------------------
//   job waits      job_waits_           the job needs the        the terminal is ours: the job
//                                       terminal                 gets it, and is continued
//   COMMAND waits  command_waits_       COMMAND needs it, or is  the terminal is ours and the job
//                                       to have it at its start  does not wait: COMMAND gets it
//   COMMAND is     command_is_stopped_  its group gets SIGTTIN   it gets the terminal, or the job
//   stopped                             or SIGTTOU               is found to be left behind
//   job is         continue_            COMMAND has been         kSupervisorStop and
//   stopped        supervisor_at_       stopped for kTimeToYield kRepeatContinue have passed
//   COMMAND is     keep_running_until_  COMMAND is continued     kKeepRunning has passed
//   kept running
//   key heard      key_, key_at_        COMMAND's group gets     never; see key_that_ended()
//                                       a key
//   left behind    has_left_session_    COMMAND is stopped, and  never; see leave_session()
//                                       no shell has the job
//
// This class runs in the guardian, which has one thread and blocks all signals.
class SharedTerminal {
 public:
  // `supervisor` is a process of the shell's job, or 0 if COMMAND must not use the terminal. If
  // `may_lend_at_start` is false, COMMAND gets the terminal only when it tries to use it.
  SharedTerminal(pid_t supervisor, bool may_lend_at_start);

  bool exists() const { return terminal_.valid(); }
  pid_t job() const { return job_; }
  // Call this in COMMAND's process, before exec.
  void prepare_command() const;
  // Forks the listener. Call this once COMMAND's process group exists, but before COMMAND's exec.
  void begin(pid_t command);
  // Call this when COMMAND has exited. It returns the terminal to the job, and stops the listener.
  void end();

  // Returns the pid of the listener, which is a child of this process, or 0 if there is none.
  pid_t listener() const { return listener_; }
  int fd() const { return connection_.get(); }
  // Reads the signals that the listener process has reported. Call this when fd() is readable.
  void hear_listener();
  void on_listener_status(int wait_status);

  // Call these when COMMAND's group or the job has received SIGTSTP, SIGTTIN or SIGTTOU.
  // on_job_stop() also accepts kTerminalRequest.
  void on_command_stop(int signal);
  void on_job_stop(int signal);
  // Passes the terminal to a waiting group. Returns true if it must run again within about 0.1 s.
  bool attend();

  // Returns the SIGINT, SIGQUIT or SIGHUP from the terminal that ended COMMAND, or 0.
  int key_that_ended(int wait_status) const;
  // Returns the SIGINT or SIGHUP that the terminal sent shortly before COMMAND exited, or 0.
  int recent_key() const;
  // Returns the last SIGINT or SIGHUP that the terminal sent, however long ago, or 0.
  int last_key() const;
  // Returns the signal that the terminal has sent to COMMAND's group since the last call, or 0.
  int take_new_key() { return std::exchange(new_key_, 0); }
  void pass_key_to_job(int signal) const;

 private:
  void on_signal(const signalfd_siginfo& signal);
  bool hand_to(pid_t group) const;
  void signal_job(int signal) const;
  void ask_job_for_terminal(Instant now);
  bool is_job_left_behind() const;
  void leave_session();
  void continue_command();
  void refuse_suspension();

  UniqueFd terminal_;
  UniqueFd connection_;  // the socket to the listener
  pid_t supervisor_;
  pid_t job_ = 0;
  pid_t command_ = 0;
  pid_t listener_ = 0;
  bool job_waits_ = false;
  bool command_waits_ = false;
  bool command_is_stopped_ = false;
  bool has_left_session_ = false;
  Instant check_job_at_ = Instant::max();
  Instant stop_job_at_ = Instant::max();
  Instant continue_supervisor_at_ = Instant::max();
  Instant tell_wait_at_ = Instant::max();
  Instant refused_at_{};
  Instant keep_running_until_{};
  signalfd_siginfo last_request_{};  // the latest kTerminalRequest signal received
  signalfd_siginfo last_end_{};      // the latest termination signal received
  bool is_last_end_new_ = false;
  int key_ = 0;
  int new_key_ = 0;
  Instant key_at_{};
  Instant ended_at_ = Instant::max();
};

}  // namespace conclave
