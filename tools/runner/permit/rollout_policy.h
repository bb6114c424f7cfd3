#pragma once

#include <chrono>
#include <functional>
#include <stop_token>
#include <string>

#include "conclave/rollout/rules/groups.h"
#include "conclave/runner/permit/rollout_host.h"
#include "conclave/runner/permit/settling.h"

namespace conclave::runner {

// The flags of `conclave rollout run`.
struct RolloutRunOptions : PermitRunOptions {
  RolloutHostOptions host{};  // the machine id is filled in from the state directory
  std::string boot_id_file{};
  std::string only_if{};  // a shell line; empty: there is none
  // Finds the host's groups. It may block. Errors: those of a read.
  std::function<Result<rollout::GroupSurvey>(Client&, const RolloutHostOptions&, bool is_poll,
                                             const std::stop_token&)>
      survey{};
  std::chrono::milliseconds every{};  // how often the host promises to run; 0: it promises nothing
  // Does the slow part of `survey` in advance, while the host waits. It may block.
  std::function<void(Client&, const RolloutHostOptions&)> prepare_survey{};
};

// Carries out the steps of a RolloutHostMachine. Call it while the process has one thread.
Result<Outcome> run_rollout_host(RolloutRunOptions options);

}  // namespace conclave::runner
