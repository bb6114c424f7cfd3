#pragma once

#include <csignal>
#include <utility>

#include <sys/signalfd.h>
#include <sys/types.h>

#include "conclave/base/clock.h"
#include "conclave/base/os/unique_fd.h"

namespace conclave {

// The value of a signal that the guardian queues for the supervisor, which is to take it as if the
// terminal had sent it.
inline constexpr int kFromGuardian = 0x6b6579;

// How a `conclave` calls the others that share its terminal. Other processes ignore this signal.
// Alone it asks for the terminal. With SIGINT from the same sender, it says that a key was pressed.
inline constexpr int kTerminalRequest = SIGURG;

// The controlling terminal of this process, whatever its standard input is. Invalid if it has none.
UniqueFd open_terminal();

// Sends a key's signal to this process's group, so that a guardian further out, whose COMMAND this
// process is a part of, takes it for the key.
void pass_key_to_own_group(int signal);

// Lets the shell's job and COMMAND, which are two process groups, use one terminal: whichever needs
// it gets it, as long as one of them has it.
//
// The kernel tells only the members of a group about keys, and about a use of the terminal from the
// background. So the keeper reports what the job hears, and a small process, the *listener*, what
// COMMAND's group hears. Without a terminal there is no listener, and only SIGTSTP has an effect.
//
// The states follow; several can hold at once. "Ours" means that one of the two groups has the
// terminal. The delays are in terminal.cc.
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
// For the guardian, which has one thread and blocks all signals.
class SharedTerminal {
 public:
  // `supervisor`: a process of the job; 0: COMMAND is not to use the terminal.
  // `may_lend_at_start`: otherwise COMMAND gets the terminal only when it needs it.
  SharedTerminal(pid_t supervisor, bool may_lend_at_start);

  bool exists() const { return terminal_.valid(); }
  pid_t job() const { return job_; }
  // In COMMAND's process, before exec.
  void prepare_command() const;
  // COMMAND's group exists, and does not yet run the program. Forks the listener.
  void begin(pid_t command);
  // COMMAND has exited. The job gets the terminal back, and the listener is told to exit.
  void end();

  // The listener is a child of this process. 0 if there is none.
  pid_t listener() const { return listener_; }
  int fd() const { return connection_.get(); }
  // Call this when fd() is readable.
  void hear_listener();
  void on_listener_status(int wait_status);

  // SIGTSTP, SIGTTIN or SIGTTOU has come for COMMAND's group, or for the job. So may
  // kTerminalRequest.
  void on_command_stop(int signal);
  void on_job_stop(int signal);
  // Does what is due. True: it must be called again within a tenth of a second or so.
  bool attend();

  // The SIGINT, SIGQUIT or SIGHUP from the terminal that has ended COMMAND; 0: none.
  int key_that_ended(int wait_status) const;
  // The SIGINT or SIGHUP from the terminal that has come shortly before COMMAND's end; 0: none.
  int recent_key() const;
  // The same, however long ago it has come.
  int last_key() const;
  // The signal from the terminal that COMMAND's group has got since the last call; 0: none.
  int take_new_key() { return std::exchange(new_key_, 0); }
  // Like pass_key_to_own_group(), for the job.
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
  UniqueFd connection_;  // to the listener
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
  signalfd_siginfo last_request_{};  // SIGURG
  signalfd_siginfo last_end_{};      // a signal that asks for an end
  bool is_last_end_new_ = false;
  int key_ = 0;
  int new_key_ = 0;
  Instant key_at_{};
  Instant ended_at_ = Instant::max();
};

}  // namespace conclave
