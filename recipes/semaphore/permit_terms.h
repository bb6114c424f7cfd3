#pragma once

#include <atomic>
#include <cstdint>
#include <optional>
#include <string>

#include "conclave/semaphore/admission.h"

namespace conclave::semaphore {

// What happens to a run when its permit is released.
enum class RunEnd : std::uint8_t {
  finished,             // the release deletes the run and its checkpoint
  finished_if_in_time,  // the same while the deadline's timer runs, and otherwise `unfinished`
  unfinished,           // both stay for the next holder of its id
  unused,               // it has not begun, so what an earlier holder has left stays as it was
};

// The data that a PermitMachine shares with the handle that users have. The machine writes all but
// the atomic fields before it reports a wait or the grant; the handle writes `run_end` before the
// release.
struct PermitTerms {
  Demand demand{};
  Holder own{};                                 // the value of the permit's key
  bool taken_up = false;                        // an earlier holder has left a run of this id
  std::optional<HolderInfo> taken_over_from{};  // … and its durable permit
  bool uncounted = false;  // … and a failure of that run, which nobody has counted
  std::string ticket_end;  // the suffix of the contender's queue keys
  std::string run_key;
  std::string checkpoint_key;                     // empty: the permit has no id
  std::atomic<std::int64_t> ticket_revision = 0;  // see ticket(); 0: none is drawn yet
  std::atomic<bool> store_full = false;           // the wait goes on only because of that
  std::atomic<RunEnd> run_end = RunEnd::finished;

  // Whether the run has a failure to count, as far as that is known without reading the timer.
  bool has_failed(std::int64_t wall_clock_ms) const {
    return uncounted || (own.timer.empty() && own.is_overdue(wall_clock_ms));
  }
};

}  // namespace conclave::semaphore
