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

// What one folder of --hooks has for watching its service. Either shell line may be empty.
struct FolderWatch {
  std::string name{};
  std::string check{};
  std::string monitor{};
  bool gives_position = false;  // ElectionRequest::priority_from is this folder's
};

// The flags of `conclave elect NAME VALUE`.
struct ElectionRequest {
  // The caller sets name, value, rank, preempts, lifetime, never_leads, max_lag, copies,
  // is_asynchronous, heir and service.insists_on_clean_up. The rest follows from the other fields.
  election::CandidateConfig candidate{};
  // The caller sets the shell lines and the identity.
  HookSetting hooks{};
  std::optional<std::chrono::milliseconds> hook_timeout{};
  std::optional<std::chrono::milliseconds> follow_timeout{};
  CheckOptions check{};                  // all but its checks also apply to `priority_from`
  std::string priority_from{};           // a shell line; may be empty
  std::optional<std::string> service{};  // of --register
  std::vector<FolderWatch> folders{};
  std::vector<HookFile> hook_files{};  // the programs of the hooks, as far as they are known
  std::optional<std::string> failsafe_address{};
  bool is_fall_given = false;  // --fall then also holds for a crash
  // The number of copies in force, which the candidate may inherit while it runs.
  std::shared_ptr<std::atomic<std::int64_t>> copies = std::make_shared<std::atomic<std::int64_t>>();

  bool has_check() const;
  // Returns `variables` together with the variables that every hook and every monitor gets.
  Variables with_hook_variables(Variables variables) const;
};

// Prints the key of a leader that has no COMMAND, and returns the exit status of that. It may be
// called on another thread.
using PrintLeader = std::function<int(Client&, const Leader&)>;

// `conclave elect NAME VALUE`: campaigns until the candidacy is over.
Result<Outcome> run_candidate(const SupervisorOptions& options, const ElectionRequest& request,
                              const PrintLeader& print);

}  // namespace conclave::runner
