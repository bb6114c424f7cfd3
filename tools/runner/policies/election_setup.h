#pragma once

#include <optional>
#include <string>
#include <vector>

#include "conclave/runner/health/monitor.h"
#include "conclave/runner/health/shell_line.h"
#include "conclave/runner/hooks/guarded_hooks.h"
#include "conclave/runner/policies/election.h"

// What follows from the flags of a candidate, before it campaigns.
namespace conclave::runner {

// Errors: invalid_argument, for --register.
Result<election::CandidateConfig> candidate_config(const SupervisorOptions& options,
                                                   const ElectionRequest& request);
// Applies --timeout to a campaign that begins `now`.
void set_deadline(election::CandidateConfig& config, SessionOptions& sessions,
                  const SupervisorOptions& options, bool has_hook_guardian, Instant now);

// The checks of the flags, or the check and the monitor of one folder.
struct ServiceWatch {
  std::string prefix{};  // for its errors
  CheckRun check{};      // empty: the health that the monitor reports does not count
  std::optional<Monitor> monitor{};
  bool gives_position = false;
};

// The processes that are forked before the first thread starts.
struct CandidateProcesses {
  std::vector<ServiceWatch> watches{};
  std::optional<ShellLine> priority{};
  std::optional<GuardedHooks> hooks{};  // nullopt: no flag needs a hook guardian
  std::optional<GuardedHooks> spare{};  // demotes if the other guardian is killed
};
Result<CandidateProcesses> fork_for_candidate(const SupervisorOptions& options,
                                              const ElectionRequest& request);

}  // namespace conclave::runner
