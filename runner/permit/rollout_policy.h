#pragma once

#include <filesystem>
#include <optional>
#include <string>

#include "conclave/runner/permit/rollout_host.h"
#include "conclave/runner/permit/settling.h"
#include "conclave/runner/supervisor/supervisor.h"

namespace conclave::runner {

// The flags of `conclave rollout run`.
struct RolloutRunOptions {
  SupervisorOptions supervisor{};
  RolloutHostOptions host{};  // the machine id is filled in from the state directory
  SettleOptions settle{};
  std::optional<std::filesystem::path> state_directory{};
  std::string boot_id_file{};
  Variables environment{};  // for COMMAND and --until
};

// Carries out the steps of a RolloutHostMachine. Call it while the process has one thread.
Result<Outcome> run_rollout_host(RolloutRunOptions options);

}  // namespace conclave::runner
