#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "conclave/election/election.h"
#include "conclave/failover/stored/entries.h"
#include "conclave/session/summary.h"

namespace conclave {

struct ElectionRecord {
  ElectionStatus status{};
  // The terms that this process has seen, oldest first. Not every election stores its own history.
  std::vector<TermRecord> terms{};
  std::string leader_key{};  // the leader's key in the latest term
  std::int64_t vacant_since_ms = 0;

  bool has_leader() const { return !status.candidates.empty() && status.leader_acts; }

  void update(ElectionStatus newest, std::int64_t now_ms);
};

summary::Summary summarize(ElectionRecord election);

// Whether an election should be shown. An election whose candidates have all stopped is hidden. It
// is still shown if it uses --max-lag or --copies, because a new candidate would then have to wait
// for the stopped candidates' data.
bool is_in_use(const ElectionStatus& status);
// Whether a healthy candidate does not lead because its data might be too old, or because it is
// waiting for a better candidate.
bool is_held(const CandidateStatus& candidate);
// Describes a candidate's condition for an operator: "300 behind, out of sync". May be empty.
std::string condition_text(const ElectionStatus& status, const CandidateStatus& candidate);
// Explains ElectionStatus::unreplicated_on, which must be set, and says what ends that state.
std::string unreplicated_text(const ElectionStatus& status);
// Explains why the election has no leader, and which candidates are missing or waiting.
std::string vacancy_text(const ElectionStatus& status);

inline constexpr summary::Gauge kElectionGauges[] = {
    {"conclave_election_has_leader", "1 while a leader acts."},
    {"conclave_election_paused", "1 while the election is paused."},
    {"conclave_election_failing_followers", "Candidates whose last attempt to follow has failed."},
    {"conclave_election_held_candidates",
     "Healthy candidates that may not lead: they exceed --max-lag, or wait for a better one."},
    {"conclave_election_absent_candidates", "Remembered candidates that are not running."},
    {"conclave_election_successor_lag",
     "How far the most advanced running successor is below the last leader's position."}};

inline constexpr summary::Recipe kElectionRecipe{.plural = "elections",
                                                 .root = roots::kElections,
                                                 .prefixes_of =
                                                     [](std::string_view name) {
                                                       const election::Keys keys(name);
                                                       return std::vector{keys.queue, keys.root};
                                                     },
                                                 .gauges = kElectionGauges};

}  // namespace conclave
