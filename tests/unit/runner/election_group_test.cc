#include "conclave/runner/permit/election_group.h"

#include <cstdint>
#include <vector>

#include <gtest/gtest.h>

namespace conclave::runner {
namespace {

// The only candidate of a paused election, whose service has had the position 1000.
rollout::Group::Member paused_member_at(std::int64_t position) {
  const election::Keys keys("cache");
  election::Entry entry{.process = {.label = "a:6379", .host = "a"},
                        .settings = {.rank_changes = true},
                        .candidate = "a",
                        .position = position,
                        .highest_position = 1000};
  entry.set_reason(election::Reason::paused);
  const election::Memory memory{.serial = 1, .pause = election::Pause{.since_ms = 1}};
  const std::vector<KeyValue> kvs{{.key = keys.entry(1, 1), .value = entry.encode(), .lease = 1},
                                  {.key = keys.memory, .value = memory.put(keys.memory).value}};
  return election_group("cache", kvs, {}).members.at(0);
}

TEST(ElectionGroup, AServerThatHasLostDataInAPauseCannotStandInForAnother) {
  EXPECT_TRUE(paused_member_at(1000).is_healthy);
  EXPECT_FALSE(paused_member_at(0).is_healthy);
}

}  // namespace
}  // namespace conclave::runner
