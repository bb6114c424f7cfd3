#include "conclave/replica/storage/auto_defragmenter.h"

#include <gtest/gtest.h>

namespace conclave::replica {
namespace {

class AutoDefragmenterTest : public testing::Test {
 protected:
  // How often a copy is asked for within this time, at a quota of 1000.
  int copies_in(int time_s, std::uint64_t size_bytes, std::uint64_t size_in_use_bytes) {
    int copies = 0;
    for (int i = 0; i < time_s; ++i) {
      now_ += std::chrono::seconds(1);
      copies += shrinking_.is_due(size_bytes, size_in_use_bytes, now_) ? 1 : 0;
    }
    return copies;
  }

  AutoDefragmenter shrinking_{1000};
  Instant now_{std::chrono::hours(1)};
};

TEST_F(AutoDefragmenterTest, OnlyAFileThatWouldRaiseAFalseAlertIsShrunk) {
  EXPECT_EQ(copies_in(1000, 950, 10), 0);
  EXPECT_EQ(copies_in(1000, 1000, 900), 0);
  EXPECT_EQ(copies_in(10, 951, 899), 1);
}

TEST_F(AutoDefragmenterTest, ItWaitsUntilHistoryIsRemoved) {
  for (std::uint64_t in_use = 800; in_use > 0; in_use -= 100) {
    EXPECT_EQ(copies_in(1, 1000, in_use), 0);
  }
  EXPECT_EQ(copies_in(3, 1000, 100), 1);
}

TEST_F(AutoDefragmenterTest, ItTriesAgainLaterOrWhenTheStoreWasFullAgain) {
  EXPECT_EQ(copies_in(300, 1000, 100), 1);
  EXPECT_EQ(copies_in(10, 1000, 100), 1);
  EXPECT_EQ(copies_in(1, 1000, 990), 0);
  EXPECT_EQ(copies_in(10, 1000, 100), 1);
}

}  // namespace
}  // namespace conclave::replica
