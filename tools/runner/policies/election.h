#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "conclave/election/election.h"
#include "conclave/failover/candidate/candidate_context.h"
#include "conclave/runner/health/check_options.h"
#include "conclave/runner/hooks/guarded_hooks.h"
#include "conclave/runner/hooks/hook_file.h"
#include "conclave/runner/supervisor/supervisor.h"

namespace conclave::runner {

// The shell commands of the hooks `check` and `monitor` in one --hooks folder. Either may be empty.
struct FolderWatch {
  std::string name{};
  std::string check{};
  std::string monitor{};
  bool gives_position = false;  // true if ElectionRequest::priority_from comes from this folder
};

// The flags of `conclave elect NAME VALUE`.
struct ElectionRequest {
  // The caller sets name, value, rank, preempts, lifetime, never_leads, max_lag, copies, heir,
  // is_asynchronous and service.insists_on_clean_up. candidate_config() fills in the other fields.
  election::CandidateConfig candidate{};
  // The candidate's hooks. The caller sets only their shell commands and `identity`.
  HookSetting hooks{};
  std::optional<std::chrono::milliseconds> hook_timeout{};
  std::optional<std::chrono::milliseconds> follow_timeout{};
  // The health check. Its interval and timeout also apply to `priority_from`.
  CheckOptions check{};
  std::string priority_from{};           // a shell command that prints the priority, or empty
  std::optional<std::string> service{};  // the service in which to register (--register)
  std::vector<FolderWatch> folders{};
  std::vector<HookFile> hook_files{};  // the hooks' programs, to be checked for flaws
  std::optional<std::string> failsafe_address{};
  // For --http: starts serving load balancers' health checks, until the result is destroyed.
  std::function<Result<std::shared_ptr<void>>(const election::AskServing&)> serve_http{};
  // True if the user gave --fall. A crash then counts as only one failed check.
  bool is_fall_given = false;
  // The current value of --copies. It changes if the candidate inherits a value while it runs.
  std::shared_ptr<std::atomic<std::int64_t>> copies = std::make_shared<std::atomic<std::int64_t>>();

  bool has_check() const;
  // Returns `variables` together with the variables that every hook and every monitor gets.
  Variables with_hook_variables(Variables variables) const;
};

// Prints the key of a leader that has no COMMAND, and returns an exit status that says whether
// printing worked. It may be called on another thread.
using PrintLeader = std::function<int(Client&, const Leader&)>;

// Implements `conclave elect NAME VALUE`. It campaigns, leads if elected, and returns when this
// process has left the election.
Result<Outcome> run_candidate(const SupervisorOptions& options, const ElectionRequest& request,
                              const PrintLeader& print);

// Like Observer::next(), but fails with `cancelled` once a promotion is announced after `revision`.
Result<LeaderChange> next_unless_promoted(Client& client, Observer& observer,
                                          const std::string& name, std::int64_t revision);

}  // namespace conclave::runner
