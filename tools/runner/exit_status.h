#pragma once

#include "conclave/base/error.h"

namespace conclave {

// The exit statuses of `conclave` itself. A command that runs under a lock may use the same
// numbers; a line on stderr then says that the status is the command's.
enum class ExitStatus : int {
  success = 0,
  failed = 1,            // the store refused, or an operation on this machine failed
  tasks_failed = 119,    // a worker has found its queue empty, except for failed tasks
  timed_out = 120,       // the lock or the leadership was not acquired in time
  lost = 121,            // it was lost while it was held; the command has been ended
  unreachable = 122,     // no server answered, or it is unknown whether the request was carried out
  usage = 123,           // the command line is wrong
  overtime = 124,        // the command was ended after --max-runtime, or its leftovers were
  worker_unfit = 125,    // a worker has reached --exit-after-failures
  cannot_execute = 126,  // the command exists but cannot be run
  not_found = 127,       // there is no such command
};

constexpr ExitStatus status_of(Errc code) {
  switch (code) {
    case Errc::would_block:
      return ExitStatus::timed_out;
    case Errc::timed_out:
    case Errc::unavailable:
    case Errc::unknown_outcome:
      return ExitStatus::unreachable;
    case Errc::not_held:
    case Errc::session_lost:
      return ExitStatus::lost;
    case Errc::invalid_argument:
      return ExitStatus::usage;
    default:
      return ExitStatus::failed;
  }
}

// Whether a command's own exit status could be taken for one of ours.
constexpr bool is_ambiguous(int command_status) {
  return command_status >= static_cast<int>(ExitStatus::timed_out) &&
         command_status <= static_cast<int>(ExitStatus::usage);
}

}  // namespace conclave
