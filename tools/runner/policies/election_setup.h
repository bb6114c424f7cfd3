#pragma once

#include <optional>
#include <string>
#include <vector>

#include "conclave/runner/health/monitor.h"
#include "conclave/runner/health/shell_line.h"
#include "conclave/runner/hooks/guarded_hooks.h"
#include "conclave/runner/policies/election.h"

namespace conclave::runner {

// Builds the candidate's configuration. Fails with invalid_argument if --register is invalid.
Result<election::CandidateConfig> candidate_config(const SupervisorOptions& options,
                                                   const ElectionRequest& request);
void set_deadline(election::CandidateConfig& config, SessionOptions& sessions,
                  const SupervisorOptions& options, bool has_hook_guardian, Instant now);

// One source of health results: either the --check flags, or one folder's check and monitor.
struct ServiceWatch {
  std::string prefix{};  // the prefix of this source's error messages
  CheckRun check{};      // the health check; if empty, the monitor's health is ignored too
  std::optional<Monitor> monitor{};
  bool gives_position = false;
};

// The candidate's helper processes, which must be forked before the first thread starts.
struct CandidateProcesses {
  std::vector<ServiceWatch> watches{};
  std::optional<ShellLine> priority{};
  std::optional<GuardedHooks> hooks{};  // the hook guardian, or nullopt if none is needed
  std::optional<GuardedHooks> spare{};  // a second guardian, which demotes if `hooks` is killed
};
Result<CandidateProcesses> fork_for_candidate(const SupervisorOptions& options,
                                              const ElectionRequest& request);

}  // namespace conclave::runner
