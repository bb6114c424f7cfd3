#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "conclave/base/error.h"
#include "conclave/runner/exit_status.h"
#include "conclave/runner/guardian/message.h"

namespace conclave::runner {

// What follows from the way in which a run has ended. Pure; docs/semaphore.md has a table of cases.

// The exit statuses that stand for what has happened to the command.
inline constexpr int kGuardianKilledStatus = static_cast<int>(ExitStatus::failed);
inline constexpr int kLostStatus = static_cast<int>(ExitStatus::lost);

// How the runner's process ends after its command: with an exit status or, if not 0, by a signal.
struct Outcome {
  int status = 0;
  int signal = 0;
  std::optional<Error> failed_wait{};  // why the turn was not acquired, for the caller to print
};

struct Report {
  Outcome outcome{};
  std::string line{};  // for stderr; may be empty
};
// `lost`: what was held ("the lock deploy") if it is known to be lost; otherwise empty.
// `handed_over`: the same if it was asked back.
Report report_of(const CommandEnd& end, const std::string& command, const std::string& lost,
                 const std::string& handed_over = "");
// For `once` and `semaphore`, whose status 0 says that the work is done: `outcome`, unless the
// command was stopped and has exited with 0.
Outcome outcome_of_work(const CommandEnd& end, const Outcome& outcome);
// For a wait that has not acquired `what`. If its time has run out, `obstacle` is asked who holds
// the turn, and may return "".
Report report_of_failed_wait(const std::string& what, const Error& error, int timeout_status,
                             const std::function<std::string()>& obstacle);

// How the wait between the command's success and the release has ended.
enum class Settled : std::uint8_t {
  yes,  // or there was no such wait
  interrupted,
  lost,
  check_cannot_run,
};

struct RunEnding {
  CommandEnd end{};  // its `signal` also stands for one that came for the runner at the same time
  bool durable = false;
  Settled settled = Settled::yes;
};

// What the store is to learn of a run.
struct RunResult {
  std::string failure{};    // why it has failed; empty: it has not
  bool frees = true;        // the permit passes on
  bool is_stopped = false;  // the permit passes on, but the run and its checkpoint stay

  bool is_success() const { return frees && failure.empty() && !is_stopped; }
  // The run is neither over nor has it failed: the next process with its id goes on with it.
  bool is_pause() const { return !frees && failure.empty(); }
  friend bool operator==(const RunResult&, const RunResult&) = default;
};

// Whether the command was ended because its turn was lost, or was not renewed in time.
bool is_cut_off(const CommandEnd& end);
// Whether the permit ran out before the command could begin. Such a run has no result.
bool came_too_late(const CommandEnd& end);

// A durable permit is freed only by the command's own end. Whatever else ends the run may leave the
// machine in the middle of its work.
RunResult result_of(const RunEnding& ending);

// For a task of a queue. A pause means that the task is put back without using an attempt.
RunResult task_result_of(const CommandEnd& end);
// Whether the worker could not run its command for any further task either.
bool ends_worker(const CommandEnd& end);

}  // namespace conclave::runner
