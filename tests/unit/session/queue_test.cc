#include "conclave/session/queue.h"

#include <gtest/gtest.h>

#include "conclave/session/turn/turn.h"
#include "conclave/session/turn/turn_key.h"

namespace conclave {
namespace {

TEST(HolderInfo, ReadsWhatItWrites) {
  const HolderInfo info{"two\nlines \\ one=sign", "web-3", 4711, 1760000000000};
  const auto read = HolderInfo::decode(info.encode());
  ASSERT_TRUE(read);
  EXPECT_EQ(read->label, info.label);
  EXPECT_EQ(read->host, "web-3");
  EXPECT_EQ(read->pid, 4711);
  EXPECT_EQ(read->since_ms, 1760000000000);
}

TEST(HolderInfo, SkipsUnknownFields) {
  EXPECT_TRUE(HolderInfo::decode("colour=red\nhost=a\n"));
}

TEST(HolderInfo, DoesNotMistakeForeignValues) {
  for (const char* value : {"", "10.0.0.1:80", "host=a", "a=b\n", "host=a\npid=many\n", "\n"}) {
    EXPECT_FALSE(HolderInfo::decode(value)) << value;
  }
}

TEST(TurnKey, TellsContendersFromDeeperNames) {
  EXPECT_TRUE(session::is_contender("a/", "a/1f", 0x1f));
  EXPECT_FALSE(session::is_contender("a/", "a/b/1f", 0x1f));
  EXPECT_FALSE(session::is_contender("a/", "ab", 0x1f));
}

TEST(TurnKey, AContenderHasALease) {
  EXPECT_FALSE(session::is_contender("a/", "a/notes", 0));
  EXPECT_FALSE(session::is_contender("a/", "a/1f+lock-abc", 0));
  EXPECT_TRUE(session::is_debris("a/", "a/1f+lock-abc", 0));
  EXPECT_FALSE(session::is_debris("a/", "a/notes", 0));
}

TEST(TurnKey, KnowsItsOwn) {
  const std::string key = session::contender_key("a", 0x1f, session::TurnKind::lock, 0xabc);
  EXPECT_EQ(key, "a/1f+lock-abc");
  EXPECT_TRUE(session::has_our_tag("a/", key));
  for (const char* foreign : {"a/1f", "a/1f+lock", "a/1f+other-1", "a/+lock-1", "a/xy+lock-1"}) {
    EXPECT_FALSE(session::has_our_tag("a/", foreign)) << foreign;
  }
}

TEST(QueueState, NumbersContendersAndSkipsDeeperNames) {
  GetResult read;
  read.revision = 9;
  read.kvs.push_back({.key = "a/notes", .value = "mine", .create_revision = 1});
  read.kvs.push_back({.key = "a/b/1", .create_revision = 2});
  read.kvs.push_back({.key = "a/7", .value = "host=fake\n", .create_revision = 3, .lease = 7});
  read.kvs.push_back({.key = "a/8+lock-1",
                      .value = HolderInfo{"x", "h", 1, 1}.encode(),
                      .create_revision = 5,
                      .lease = 8});
  const QueueState state = session::queue_state("a", read);
  ASSERT_EQ(state.contenders.size(), 2U);
  EXPECT_EQ(state.revision, 9);
  EXPECT_EQ(state.strays, std::vector<std::string>{"a/notes"});
  EXPECT_EQ(state.contenders[0].position, 1);
  EXPECT_FALSE(state.contenders[0].ours);
  EXPECT_FALSE(state.contenders[0].info);
  EXPECT_EQ(state.contenders[1].position, 2);
  EXPECT_TRUE(state.contenders[1].ours);
  EXPECT_EQ(state.contenders[1].info->label, "x");
  EXPECT_GT(*state.contenders[1].age, std::chrono::hours(1));
  EXPECT_EQ(state.contenders[1].fence, Fence{5});
}

TEST(TurnKey, TellsLocksFromElections) {
  using session::kind_of_key;
  using session::TurnKind;
  EXPECT_EQ(session::contender_key("a", 0x1f, TurnKind::election, 0xabc), "a/1f+elect-abc");
  EXPECT_EQ(kind_of_key("a/", "a/1f+elect-abc"), TurnKind::election);
  EXPECT_EQ(kind_of_key("a/", "a/1f+lock-abc"), TurnKind::lock);
  for (const char* other : {"a/1f", "a/1f+lock", "a/1f+lock-", "a/+lock-1", "a/1f+sem-1",
                            "a/1f+lock-1-2", "a/b/1f+lock-1"}) {
    EXPECT_EQ(kind_of_key("a/", other), std::nullopt) << other;
  }
}

}  // namespace
}  // namespace conclave
