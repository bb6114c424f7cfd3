#include "conclave/replica/membership/forced_member.h"

#include <gtest/gtest.h>

namespace conclave::replica {
namespace {

Membership forced_from(Membership members, std::uint64_t random) {
  members.keep_only({1, "a", {"http://a"}, {}}, members.next_lineage(random));
  return members;
}

TEST(Lineages, OnlyEarlierOnesAreGivenUpAndNoOtherIsHeard) {
  const Membership founded({{1, "a", {"http://a"}, {}}, {2, "b", {"http://b"}, {}}});
  const Membership first = forced_from(founded, 7);
  const Membership sibling = forced_from(founded, 3);
  Membership second;
  ASSERT_TRUE(second.restore(forced_from(first, 0).encode()));
  const auto verdict = [](const Membership& own, raft::NodeId caller, const Membership& theirs) {
    const auto checked = check_peer(own, own.lineage(), {caller, 0, theirs.lineage()});
    return std::string(checked                       ? "heard"
                       : checked.error().is_given_up ? "given up"
                       : checked.error().is_final    ? "ended"
                                                     : "refused");
  };
  EXPECT_EQ(verdict(second, 9, second), "heard");
  EXPECT_EQ(verdict(second, 2, founded), "given up");
  EXPECT_EQ(verdict(second, 9, founded), "given up") << "the forced member never knew it";
  EXPECT_EQ(verdict(second, 9, first), "given up");
  EXPECT_EQ(verdict(second, 2, sibling), "given up");
  EXPECT_EQ(verdict(second, 1, founded), "heard");
  EXPECT_EQ(verdict(second, 9, sibling), "refused");
  EXPECT_EQ(verdict(first, 9, second), "refused");
  EXPECT_EQ(verdict(founded, 9, first), "refused");
  EXPECT_TRUE(check_peer(first, first.lineage(), {2, 0, first.lineage()}).error().is_given_up);
}

TEST(ForcedAddress, IsTheToldOneUnlessThatIsTheDefaultOrStale) {
  const auto takes = [](Reach stored, const char* told, Reach reach, bool is_first = false) {
    return takes_told_address({{"http://old:2380"}, stored}, {{told}, reach}, is_first);
  };
  EXPECT_TRUE(takes(Reach::elsewhere, "http://new:2380", Reach::from_others));
  EXPECT_FALSE(takes(Reach::elsewhere, "http://new:2380", Reach::from_others, /*is_first=*/true));
  EXPECT_TRUE(takes(Reach::elsewhere, "http://127.0.0.1:12380", Reach::from_this_host));
  EXPECT_TRUE(takes(Reach::elsewhere, "http://nat:2380", Reach::elsewhere));
  EXPECT_FALSE(takes(Reach::elsewhere, "http://nat:2380", Reach::elsewhere, /*is_first=*/true));
  EXPECT_FALSE(takes(Reach::elsewhere, "http://localhost:2380", Reach::from_this_host));
  EXPECT_FALSE(takes(Reach::from_others, "http://stale:2380", Reach::elsewhere));
  EXPECT_FALSE(takes(Reach::from_others, "http://127.0.0.1:2380", Reach::from_this_host));
  EXPECT_FALSE(takes(Reach::from_others, "http://alias:2380", Reach::from_others));
}

}  // namespace
}  // namespace conclave::replica
