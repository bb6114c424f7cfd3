#pragma once

#include <chrono>
#include <string>

#include "conclave/runner/permit/settling.h"
#include "conclave/runner/rollout/rollout_host.h"

namespace conclave::runner {

struct RolloutRunOptions : PermitRunOptions {
  RolloutHostOptions host{};  // the machine id is filled in from the state directory
  std::string boot_id_file{};
  std::string only_if{};              // the shell command of --only-if, or empty
  std::chrono::milliseconds every{};  // how often the host promises to run, or 0 for no promise
};

// Implements `conclave rollout run`. Call it while the process has one thread.
Result<Outcome> run_rollout_host(RolloutRunOptions options);

}  // namespace conclave::runner
