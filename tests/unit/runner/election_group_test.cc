#include "conclave/runner/rollout/election_group.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

namespace conclave::runner {
namespace {

// Three servers with the same data. The host that asks for a permit runs the first one.
class PausedCache : public testing::Test {
 protected:
  PausedCache() {
    for (const std::string host : {"a", "b", "c"}) {
      servers_.push_back({.process = {.label = host + ":6379", .host = host},
                          .settings = {.rank_changes = true},
                          .candidate = host,
                          .position = 1000,
                          .provenance = {.history = "first"}});
      servers_.back().set_reason(election::Reason::paused);
    }
  }

  std::string refusal() const {
    const election::Keys keys("cache");
    std::vector<KeyValue> kvs{{.key = keys.history, .value = memory_.put(keys.history).value}};
    LeaseId lease = 0;
    for (const election::Entry& server : servers_) {
      ++lease;
      kvs.push_back({.key = keys.entry(lease, 1), .value = server.encode(), .lease = lease});
    }
    rollout::Snapshot snapshot;
    snapshot.plan.emplace();
    const auto found = group_obstacle(rollout::Keys("up"), snapshot,
                                      {.groups = {election_group("cache", kvs, {{"a"}})}}, 2000);
    return found ? found->text : "";
  }
  bool waits_for_resume() const { return refusal().ends_with("conclave elect cache --resume"); }

  std::vector<election::Entry> servers_;
  election::History memory_{.serial = 1, .pause = election::Pause{.since_ms = 1}};
};

TEST_F(PausedCache, AServerThatOnlyLagsHoldsNobodyUp) {
  servers_[1].position = 900;
  EXPECT_EQ(refusal(), "");
}

TEST_F(PausedCache, AHostWaitsWhileAnotherServerHasLostItsData) {
  servers_[1].position = 900;
  servers_[1].highest_position = 1000;
  EXPECT_TRUE(waits_for_resume()) << refusal();
}

TEST_F(PausedCache, AServerThatWasEmptyBeforeThePauseCountsToo) {
  servers_[1].position = 0;
  EXPECT_TRUE(waits_for_resume()) << refusal();
  memory_.pause.reset();
  EXPECT_EQ(refusal(), "");
}

TEST_F(PausedCache, AnUnhealthyServerMayStillHaveTheLastCopy) {
  servers_[0].set_reason(election::Reason::unhealthy);
  EXPECT_EQ(refusal(), "");
  servers_[1].position = servers_[2].position = 0;
  EXPECT_TRUE(waits_for_resume()) << refusal();
}

TEST_F(PausedCache, TheLastCopyIsKeptEvenIfNobodyElseCanLead) {
  servers_.pop_back();
  servers_[1].settings.never_leads = true;
  EXPECT_EQ(refusal(), "");
  servers_[1].position = 0;
  EXPECT_TRUE(waits_for_resume()) << refusal();
}

TEST_F(PausedCache, AMistypedCommandCannotLeadInThePlaceOfThisHost) {
  servers_.resize(2);
  servers_[1] = {.process = {.label = "pause", .host = "b"}, .settings = {.has_no_service = true}};
  const election::Keys keys("cache");
  const std::vector<KeyValue> kvs{
      {.key = keys.entry(1, 1), .value = servers_[0].encode(), .lease = 1},
      {.key = keys.entry(2, 1), .value = servers_[1].encode(), .lease = 2}};
  const rollout::Group group = election_group("cache", kvs, {{"a"}});
  ASSERT_EQ(group.members.size(), 2U);
  for (const rollout::Group::Member& member : group.members) {
    EXPECT_EQ(member.may_lead, member.is_own) << member.name;
  }
}

TEST_F(PausedCache, TheEmptyServerItselfMayBeUpgraded) {
  servers_[0].position = 0;
  EXPECT_EQ(refusal(), "");
}

TEST_F(PausedCache, WithoutAHistoryOnlyAFallenNumberCounts) {
  for (election::Entry& server : servers_) server.provenance = {};
  servers_[1].position = 0;
  EXPECT_EQ(refusal(), "");
  servers_[1].highest_position = 1000;
  EXPECT_NE(refusal().find("until b:6379@b is healthy"), std::string::npos);
}

TEST_F(PausedCache, AnUnreadablePositionCountsOnlyIfThereEverWasOne) {
  servers_[1].reading.is_missing = true;
  EXPECT_NE(refusal().find("until b:6379@b is healthy"), std::string::npos);
  servers_[1].position.reset();
  EXPECT_EQ(refusal(), "");
}

}  // namespace
}  // namespace conclave::runner
