#pragma once

#include <string>

#include "conclave/once/once.h"

namespace conclave::pipe_bridge {

// Adapts an ActiveRun so that Holds can manage it like a lock. It borrows the run's lock.
struct HeldRun : Lock {
  ActiveRun run;
};

// Begins a run, and blocks. If none is due, returns not_found, or waits if `on_schedule` is set.
Result<HeldRun> begin_job(Session& session, const std::string& name, const OnceOptions& options,
                          bool on_schedule, const AsyncOptions& wait);
// Records that the run has succeeded if `outcome` is "finished", and otherwise that it has failed.
Result<void> end_run(HeldRun& held, const std::string& outcome);

}  // namespace conclave::pipe_bridge
