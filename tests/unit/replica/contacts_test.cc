#include "conclave/replica/membership/contacts.h"

#include <chrono>

#include <gtest/gtest.h>

namespace conclave::replica {
namespace {

using std::chrono::seconds;

constexpr Duration kSilence = seconds(1);
constexpr Instant kBegun{std::chrono::hours(1)};

TEST(Contacts, AMemberIsSteadyOnceItHasBeenThereForLong) {
  Contacts contacts(kSilence, kBegun);
  contacts.start_leading(kBegun);
  contacts.heard(2, kBegun);
  EXPECT_TRUE(contacts.is_there(2, kBegun));
  EXPECT_FALSE(contacts.is_steady(2, seconds(5), kBegun));
  for (int i = 1; i <= 5; ++i) contacts.heard(2, kBegun + seconds(i));
  EXPECT_TRUE(contacts.is_steady(2, seconds(5), kBegun + seconds(5)));
}

TEST(Contacts, ALostLinkCountsAtOnce) {
  Contacts contacts(kSilence, kBegun);
  contacts.start_leading(kBegun);
  const Instant later = kBegun + seconds(60);
  contacts.heard(2, later);
  contacts.lost(2);
  EXPECT_FALSE(contacts.is_there(2, later));
  contacts.heard(2, later + seconds(1));
  EXPECT_TRUE(contacts.is_there(2, later + seconds(1)));
  EXPECT_FALSE(contacts.is_steady(2, seconds(5), later + seconds(1))) << "it has only come back";
}

TEST(Contacts, ALeaderNoticesSilentMembers) {
  Contacts contacts(kSilence, kBegun);
  contacts.start_leading(kBegun);
  contacts.heard(2, kBegun);
  EXPECT_FALSE(contacts.is_there(2, kBegun + seconds(2)));
  EXPECT_FALSE(contacts.is_there(3, kBegun + seconds(2))) << "never heard of";
  contacts.heard(2, kBegun + seconds(60));
  EXPECT_FALSE(contacts.is_steady(2, seconds(5), kBegun + seconds(60)));
}

// Followers do not talk to each other, so silence from before the election means nothing.
TEST(Contacts, ANewLeaderKnowsOnlyOfLostLinks) {
  Contacts contacts(kSilence, kBegun);
  contacts.lost(3);
  const Instant elected = kBegun + seconds(60);
  contacts.start_leading(elected);
  EXPECT_TRUE(contacts.is_steady(2, seconds(5), elected));
  EXPECT_FALSE(contacts.is_there(3, elected));
  contacts.heard(2, elected + seconds(1));
  EXPECT_TRUE(contacts.is_steady(2, seconds(5), elected + seconds(1)));
}

// A follower knows only from its links whether the other followers are there.
TEST(Contacts, AMemberThatCameBackIsThereForTheNextLeader) {
  Contacts contacts(kSilence, kBegun);
  contacts.lost(2);
  contacts.heard(2, kBegun + seconds(10));
  contacts.start_leading(kBegun + seconds(60));
  EXPECT_TRUE(contacts.is_steady(2, seconds(5), kBegun + seconds(60)));
}

}  // namespace
}  // namespace conclave::replica
