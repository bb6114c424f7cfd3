#include "conclave/cli/election/election_text.h"

#include <string>

#include <gtest/gtest.h>

namespace conclave::cli {
namespace {

CandidateStatus database_at(int place, const std::string& host, std::int64_t lag) {
  CandidateStatus one{.takes_part = true, .remembered = true, .position = 1, .lag = lag};
  one.contender.position = place;
  one.contender.value = host + ":5432";
  one.contender.info = HolderInfo::of_this_process({});
  one.contender.info->host = host;
  one.must_follow = true;
  return one;
}

TEST(ElectionTableTest, ShowsEachCandidateWithItsRoleAndItsTroubles) {
  CandidateStatus leader = database_at(1, "b", 0);
  leader.facts = {"timeline 3"};
  leader.position_unit = "bytes";
  // A candidate of an earlier release reports neither facts nor a unit.
  CandidateStatus earlier = database_at(2, "a", 15 << 20);
  earlier.replay_lag = 1 << 20;
  CandidateStatus broken = database_at(0, "c", 300);
  broken.reason = "unhealthy";
  broken.hindrance = "not healthy";
  broken.check_error = "the disk is full";
  CandidateStatus stopped = database_at(0, "d", 300);
  stopped.reason = "not-running";
  stopped.is_position_stale = true;
  const ElectionStatus status{.name = "db",
                              .candidates = {leader, earlier},
                              .aside = {broken},
                              .leader_acts = true,
                              .absent = {stopped}};
  EXPECT_EQ(election_table(status),
            "ELECTION  HOST  VALUE   ROLE      STATE      LAG        TIMELINE\n"
            "db        a     a:5432  follower  following  16 MB      -\n"
            "db        b     b:5432  leader    running    -          3\n"
            "db        c     c:5432  follower  unhealthy  300 bytes  -\n"
            "db        d     d:5432  -         absent     unknown    -\n"
            "c:5432: the disk is full\n");
}

TEST(ElectionTableTest, CallsNobodyTheLeaderBeforeThePromotion) {
  const ElectionStatus status{.name = "db",
                              .candidates = {database_at(1, "a", 0), database_at(2, "b", 7)}};
  EXPECT_EQ(election_table(status),
            "ELECTION  HOST  VALUE   ROLE       STATE    LAG\n"
            "db        a     a:5432  candidate  elected  0\n"
            "db        b     b:5432  candidate  waiting  7\n");
}

TEST(ElectionTableTest, DoesNotTakeThePausedKeyForARunningLeader) {
  CandidateStatus key;
  key.contender.position = 1;
  CandidateStatus record = database_at(0, "a", 0);
  record.reason = "not-running";
  record.is_last_leader = record.is_position_stale = true;
  EXPECT_EQ(election_table({.name = "db",
                            .candidates = {key},
                            .leader_acts = true,
                            .absent = {record},
                            .pause = PauseStatus{.leader = "a:5432"}}),
            "ELECTION  HOST  VALUE   ROLE    STATE   LAG\n"
            "db        a     a:5432  leader  absent  unknown\n"
            "The election is paused.\n");
}

TEST(ElectionTableTest, ShowsAnotherClientAndAnEmptyElection) {
  CandidateStatus foreign;
  foreign.contender.position = 1;
  foreign.contender.value = "x";
  EXPECT_EQ(election_table({.name = "api", .candidates = {foreign}, .leader_acts = true}),
            "ELECTION  HOST  VALUE  ROLE    STATE\n"
            "api       -     x      leader  running\n");
  EXPECT_EQ(election_table({.name = "api"}), "api has no candidates.\n");
}

}  // namespace
}  // namespace conclave::cli
