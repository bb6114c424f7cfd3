#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "conclave/base/error.h"
#include "conclave/runner/exit_status.h"
#include "conclave/runner/guardian/message.h"

namespace conclave::runner {

// These functions decide the exit status and the result after a command; see docs/semaphore.md.

inline constexpr int kGuardianKilledStatus = static_cast<int>(ExitStatus::failed);
inline constexpr int kLostStatus = static_cast<int>(ExitStatus::lost);

// How `conclave` ends after its command: by `signal` if that is not 0, and otherwise with `status`.
struct Outcome {
  int status = 0;
  int signal = 0;
  std::optional<Error> failed_wait{};  // the error of a failed wait, which the caller must print
};

struct Report {
  Outcome outcome{};
  std::string line{};  // a message for stderr; may be empty
};
// Returns the outcome and the message for a command's end. `lost` names a lock or permit that was
// lost, such as "the lock deploy". `handed_over` names a lock that is handed over. Both may be
// empty.
Report report_of(const CommandEnd& end, const std::string& command, const std::string& lost,
                 const std::string& handed_over = "");
// Under `once` and `semaphore`, status 0 means that the work is done. So if a signal stopped the
// command and it still exited with 0, this returns death by that signal. Otherwise it returns
// `outcome`.
Outcome outcome_of_work(const CommandEnd& end, const Outcome& outcome);
// Returns the outcome and the message for a failure to acquire `what`. After a timeout, it calls
// `obstacle` for a text that names the current holder. `obstacle` may return "".
Report report_of_failed_wait(const std::string& what, const Error& error, int timeout_status,
                             const std::function<std::string()>& obstacle);

// The result of settling, which is the wait between the command's success and the permit's release.
enum class Settled : std::uint8_t {
  yes,  // the wait has completed, or none was needed
  interrupted,
  lost,
  check_cannot_run,
  timed_out,  // only a rollout limits the wait
};

struct RunEnding {
  CommandEnd end{};  // how the command ended; `end.signal` also records a signal to conclave
  bool durable = false;
  Settled settled = Settled::yes;
};

// The result of a run, as it is to be recorded in the store.
struct RunResult {
  std::string failure{};    // why the run failed, or empty if it did not fail
  bool frees = true;        // true if the permit is released
  bool is_stopped = false;  // true if the permit is released, but the run and its checkpoint stay

  bool is_success() const { return frees && failure.empty() && !is_stopped; }
  // Returns true if the run was only interrupted. The next process with the same id resumes it.
  bool is_pause() const { return !frees && failure.empty(); }
  friend bool operator==(const RunResult&, const RunResult&) = default;
};

// Returns whether the command was terminated because its lease was lost or not renewed in time.
bool is_cut_off(const CommandEnd& end);
// Returns whether the permit expired before the command could start. Such a run has no result.
bool came_too_late(const CommandEnd& end);

// Returns the result to record. A durable permit is released only if the command exits by itself,
// because any other ending may leave the host in the middle of its work.
RunResult result_of(const RunEnding& ending);

// Like result_of(), but for a task of a queue. If the result is a pause, the task is requeued
// without using up an attempt.
RunResult task_result_of(const CommandEnd& end);
// Returns true if the task worker must exit, because COMMAND would fail to run for every task.
bool ends_worker(const CommandEnd& end);

}  // namespace conclave::runner
