// Whether a service has lost data that another still has, as a table. In each row, the service of
// the last leader was promoted at position 500, and has reached 1000.

#include "conclave/failover/rules/data_loss.h"

#include <cstdint>
#include <set>
#include <vector>

#include <gtest/gtest.h>

namespace conclave::election {
namespace {

using enum Occasion;

constexpr TermId kLeadersTerm = 7;

struct LossCase {
  const char* when;
  std::set<Occasion> is_loss_at;
  Rank position = 0;
  Rank highest = 1000;  // empty if no fall was recorded
  Rank promoted_at = 500;
  const char* history = "first";
  bool counts_anew = false;  // the promotion has reset the position
  bool is_outdated = false;
  std::int64_t keepers_position = 1000;
  const char* keepers_history = "first";
  bool is_keeper_in_sync = true;
};

std::set<Occasion> all_occasions() {
  return {re_election, election_within_lag, resume, upgrade};
}

std::vector<LossCase> loss_cases() {
  return {
      {.when = "it has restarted empty", .is_loss_at = all_occasions(), .history = "new"},
      {.when = "it is empty, and the keeper has never followed it",
       .is_loss_at = all_occasions(),
       .history = "new",
       .is_keeper_in_sync = false},
      {.when = "both are empty", .is_loss_at = {}, .keepers_position = 0},
      {.when = "it only lags", .is_loss_at = {}, .position = 900, .highest = {}},
      {.when = "its position is unknown", .is_loss_at = {}, .position = {}},
      {.when = "the keeper has lost as much",
       .is_loss_at = {},
       .position = 9,
       .keepers_position = 9},

      // The maximum lag judges a partial loss itself.
      {.when = "it has restarted from a dump from before its term",
       .is_loss_at = {re_election, resume, upgrade},
       .position = 400},
      // A keeper that is ahead of this may have only writes that a failover has abandoned.
      {.when = "it has restarted from a dump of its term",
       .is_loss_at = {resume, upgrade},
       .position = 700},

      // An election compares the names of histories, and --resume asks who has followed the leader.
      {.when = "it has an old dump, and the keeper has never followed it",
       .is_loss_at = {re_election, upgrade},
       .position = 400,
       .is_keeper_in_sync = false},
      {.when = "it has an old dump, under another name",
       .is_loss_at = {resume, upgrade},
       .position = 400,
       .history = "new"},

      // Only --resume needs a recorded fall, because only a pause records every fall.
      {.when = "it is empty, and no fall was recorded",
       .is_loss_at = {re_election, election_within_lag, upgrade},
       .highest = {}},
      {.when = "it is empty, and its candidate has restarted too",
       .is_loss_at = {re_election, election_within_lag, upgrade},
       .highest = {},
       .promoted_at = {}},
      {.when = "it was promoted at 0, and has fallen back there",
       .is_loss_at = {election_within_lag, resume, upgrade},
       .promoted_at = 0},
      {.when = "it has fallen, but a hook has run since",
       .is_loss_at = {},
       .position = 700,
       .is_outdated = true},

      // A rollout can afford to wait for nothing.
      {.when = "its promotion has begun to count from 0",
       .is_loss_at = {upgrade},
       .highest = {},
       .history = "new",
       .counts_anew = true},

      // A number without a history may be a priority. A rollout takes its fall for bad health.
      {.when = "the number has fallen to 0, and nobody names a history",
       .is_loss_at = {resume},
       .history = "",
       .keepers_history = ""},
      {.when = "the number is 0, and nobody names a history",
       .is_loss_at = {},
       .highest = {},
       .history = "",
       .keepers_history = ""},
  };
}

bool is_loss(const LossCase& row, Occasion occasion) {
  History history;
  Term& term = history.terms.emplace_back();
  term.id = term.ended_ms = kLeadersTerm;
  term.candidate = "leader";
  term.promoted = true;
  term.position = 1000;
  if (row.counts_anew) term.new_history = row.history;
  const Entry leader{.candidate = "leader",
                     .position = row.position,
                     .highest_position = row.highest,
                     .provenance = {.history = row.history},
                     .reading = {.is_outdated = row.is_outdated},
                     .led = {.is_renumbered = row.counts_anew}};
  const Entry keeper{.settings = {.must_follow = true},
                     .candidate = "keeper",
                     .position = row.keepers_position,
                     .provenance = {.history = row.keepers_history},
                     .synced = row.is_keeper_in_sync ? kLeadersTerm : 0};
  return has_lost_data_of(occasion, history, leader, keeper, row.promoted_at);
}

TEST(DataLoss, FollowsTheTable) {
  for (const LossCase& row : loss_cases()) {
    for (const Occasion occasion : all_occasions()) {
      EXPECT_EQ(is_loss(row, occasion), row.is_loss_at.contains(occasion))
          << "when " << row.when << ", at occasion " << static_cast<int>(occasion);
    }
  }
}

}  // namespace
}  // namespace conclave::election
