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

// The signals that end or steer this process, read from a descriptor. Must be constructed before
// any thread starts, so that all threads block them. Signals that the process ignored from its
// start (nohup) stay ignored.
class Signals {
 public:
  // `with_command`: also SIGUSR1, SIGUSR2 and SIGCONT, which are passed on to the command. If there
  // is a terminal, then also SIGWINCH and the signals that would stop this process.
  explicit Signals(bool with_command);

  // Readable when next() has something.
  int fd() const { return signals_.get(); }
  // A signal that asks for a stop is not returned, but stops this process.
  std::optional<int> next() const;
  // The next signal of any kind, with its sender.
  std::optional<signalfd_siginfo> next_info() const;

  // If the terminal has interrupted a process with a command, as ^C does, ends this process by that
  // signal: only then does bash end a script. The rest of the job gets the signal too, if only the
  // command has had it. With `may_die` false, this process goes on.
  void end_job_after_key(bool may_die) const;

 private:
  UniqueFd signals_;
  bool has_terminal_;
  mutable std::atomic<int> key_ = 0;
  mutable std::atomic<bool> job_lacks_key_ = false;
};

// Ignores SIGPIPE, for a process that waits in a queue or holds a lock: it must leave or release in
// order even if nobody reads its output any more. Commands that were prepared before this call do
// not inherit the setting.
void ignore_broken_pipes();

// While it lives, turns the first signal that asks for an end into a stop request, for blocking
// calls that take a stop_token. If this object still lives after `patience`, for example because
// the process blocks in a write to a full pipe, the signal ends the process.
class StopOnSignal {
 public:
  // Longer than it takes to leave a queue or to end a command.
  static constexpr std::chrono::milliseconds kPatience{7000};

  explicit StopOnSignal(const Signals& signals, std::chrono::milliseconds patience = kPatience);
  StopOnSignal(const StopOnSignal&) = delete;
  StopOnSignal& operator=(const StopOnSignal&) = delete;
  ~StopOnSignal();

  std::stop_token token() const { return stop_.get_token(); }
  // Stops listening, and returns the signal that asked for an end, if one did. Later signals can be
  // read from Signals.
  std::optional<int> finish();

 private:
  void listen(const Signals& signals, std::chrono::milliseconds patience);

  std::stop_source stop_;
  std::atomic<int> signal_ = 0;
  UniqueFd ended_;
  std::thread thread_;
};

// Stops this process as that blocked signal would have. Returns when the process is continued.
void stop_by(int signal);

// Ends this process by that signal, so that its parent sees the same wait status as the command's.
[[noreturn]] void die_by(int signal);

}  // namespace conclave
