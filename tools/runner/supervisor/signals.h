#pragma once

#include <atomic>
#include <chrono>
#include <csignal>
#include <optional>
#include <stop_token>
#include <thread>

#include <sys/signalfd.h>

#include "conclave/base/os/stop.h"
#include "conclave/base/os/unique_fd.h"
#include "conclave/runner/guardian/message.h"

namespace conclave {

// Reads the signals that terminate or control this process from a descriptor. Construct this before
// any thread starts, so that all threads block those signals. Signals that were ignored when the
// process started (nohup) stay ignored.
class Signals {
 public:
  // `with_command` adds SIGUSR1, SIGUSR2 and SIGCONT, which are forwarded to the command. If there
  // is a terminal, it also adds SIGWINCH and the signals that would suspend this process.
  explicit Signals(bool with_command);

  // Readable when next() has something.
  int fd() const { return signals_.get(); }
  // Returns the next pending signal. A signal such as SIGTSTP suspends this process instead.
  std::optional<int> next() const;
  // The next signal of any kind, with its sender.
  std::optional<signalfd_siginfo> next_info() const;

  // If a keypress such as ^C has interrupted the command, this process dies by that signal, because
  // only then does bash abort a calling script. If only the command received the signal, the rest
  // of the job gets it too. If `may_die` is false, this process keeps running.
  void end_job_after_key(bool may_die) const;

 private:
  UniqueFd signals_;
  bool has_terminal_;
  mutable std::atomic<int> key_ = 0;
  mutable std::atomic<bool> job_lacks_key_ = false;
};

// Ignores SIGPIPE, because a process must leave its queue or release its lock even if nobody reads
// its output any more. Commands that were prepared before this call do not inherit the setting.
void ignore_broken_pipes();

// Turns the first termination signal into a stop request, for blocking calls that take a
// stop_token. If this object still exists `timeout` after the signal, for example because the
// process is blocked writing to a full pipe, the signal terminates the process.
class StopOnSignal {
 public:
  // Longer than it takes to leave a queue or to end a command.
  static constexpr std::chrono::milliseconds kPatience{7000};

  explicit StopOnSignal(const Signals& signals, std::chrono::milliseconds timeout = kPatience);
  StopOnSignal(const StopOnSignal&) = delete;
  StopOnSignal& operator=(const StopOnSignal&) = delete;
  ~StopOnSignal();

  std::stop_token token() const { return stop_.get_token(); }
  // Stops listening, and returns the termination signal, if one has arrived. Later signals can be
  // read from Signals.
  std::optional<int> finish();

 private:
  void listen(const Signals& signals, std::chrono::milliseconds timeout);

  std::stop_source stop_;
  std::atomic<int> signal_ = 0;
  UniqueFd ended_;
  std::thread thread_;
};

// Suspends this process as the blocked `signal` would have. Returns when the process is continued.
void stop_by(int signal);

// Kills this process with `signal`, so that its parent sees the same wait status as the command's.
[[noreturn]] void die_by(int signal);

}  // namespace conclave
