#pragma once

#include <string>

#include "conclave/runner/permit/rollout_host.h"
#include "conclave/runner/permit/settling.h"

namespace conclave::runner {

// The flags of `conclave rollout run`.
struct RolloutRunOptions : PermitRunOptions {
  RolloutHostOptions host{};  // the machine id is filled in from the state directory
  std::string boot_id_file{};
};

// Carries out the steps of a RolloutHostMachine. Call it while the process has one thread.
Result<Outcome> run_rollout_host(RolloutRunOptions options);

}  // namespace conclave::runner
