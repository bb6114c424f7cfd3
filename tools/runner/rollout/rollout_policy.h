#pragma once

#include <chrono>
#include <string>

#include "conclave/runner/permit/settling.h"
#include "conclave/runner/rollout/rollout_host.h"

namespace conclave::runner {

struct RolloutRunOptions : PermitRunOptions {
  RolloutHostOptions host{};  // the host's options; run_rollout_host() fills in the machine id
  std::string boot_id_file{};
  std::string only_if{};  // the shell command of --only-if, or empty
  // The interval of --every, within which the host promises to run again, or 0 without the flag.
  std::chrono::milliseconds every{};
};

// Implements `conclave rollout run`. Call it while the process has one thread.
Result<Outcome> run_rollout_host(RolloutRunOptions options);

}  // namespace conclave::runner
