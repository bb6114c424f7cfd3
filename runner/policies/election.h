#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "conclave/election/election.h"
#include "conclave/election/standing/candidate_context.h"
#include "conclave/runner/health/check_options.h"
#include "conclave/runner/supervisor/supervisor.h"

namespace conclave::runner {

// The flags of `conclave elect NAME VALUE`.
struct ElectionRequest {
  // The caller sets name, value, rank, preempts and stays. The rest follows from the other fields.
  election::CandidateConfig candidate{};
  CheckOptions check{};  // its interval and timeout also apply to `priority_from`
  // Shell lines; each may be empty.
  std::string priority_from{};
  std::string on_leader{};
  std::string on_follower{};
  std::string on_demote{};
  std::optional<std::chrono::milliseconds> hook_timeout{};
  std::optional<std::string> service{};  // of --register
  // Tell this candidate from one with the same name and value in another cluster.
  std::vector<std::string> endpoints{};
};

// Prints the key of a leader that has no COMMAND, and returns the exit status of that. It may be
// called on another thread.
using PrintLeader = std::function<int(Client&, const Leader&)>;

// `conclave elect NAME VALUE`: campaigns until the candidacy is over.
Result<Outcome> run_candidate(const SupervisorOptions& options, const ElectionRequest& request,
                              const PrintLeader& print);

// If a right is missing, adds to the error which rights priorities and hand-overs need.
Error with_election_rights(const std::string& name, Error error);

}  // namespace conclave::runner
