#include "conclave/failover/stored/snapshot_reader.h"

#include <string>
#include <utility>
#include <variant>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/session/turn/turn_key.h"

namespace conclave::election {
namespace {

// The reader has read a queue with one key of our form, and has found no entry for it.
class SnapshotReaderTest : public testing::Test {
 protected:
  SnapshotReaderTest() {
    reader_.want({}, SnapshotReader::Interest::queue);
    answer({key_});
    answer({});
  }

  void answer(std::vector<KeyValue> kvs) {
    std::vector<SnapshotReader::Action> actions;
    reader_.move_actions(actions);
    ASSERT_EQ(actions.size(), 1);
    const GetResult result{.revision = 7, .kvs = std::move(kvs)};
    ASSERT_TRUE(reader_.on_get({}, std::get<machine::SendGet>(actions[0]).request, result));
  }

  KeyValue key_{.key = session::contender_key("db", 1, session::TurnKind::election, 2), .lease = 1};
  SnapshotReader reader_{"db"};
};

TEST_F(SnapshotReaderTest, KeyThatAWipeHasTakenIsNoForeignLeader) {
  EXPECT_EQ(reader_.snapshot(), nullptr);
  answer({});
  EXPECT_EQ(reader_.snapshot(), nullptr);
  answer({});
  answer({});
  ASSERT_NE(reader_.snapshot(), nullptr);
  EXPECT_EQ(reader_.snapshot()->acting_leader(), nullptr);
}

TEST_F(SnapshotReaderTest, KeyOfACandidateWithoutRightsStillLeads) {
  answer({key_});
  ASSERT_NE(reader_.snapshot(), nullptr);
  EXPECT_NE(reader_.snapshot()->acting_leader(), nullptr);
}

}  // namespace
}  // namespace conclave::election
