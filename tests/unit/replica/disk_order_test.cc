#include "conclave/replica/storage/disk_order.h"

#include <gtest/gtest.h>

namespace conclave::replica {
namespace {

Output::LogWrite write(std::uint64_t ready_number, bool must_sync) {
  Output::LogWrite write;
  write.ready_number = ready_number;
  write.must_sync = must_sync;
  return write;
}

Output::LogWrite installation(std::uint64_t ready_number, raft::Index index) {
  Output::LogWrite installation = write(ready_number, true);
  installation.install = raft::LogPosition{2, index};
  return installation;
}

std::vector<std::uint64_t> numbers(const std::vector<Output::LogWrite>& writes) {
  std::vector<std::uint64_t> numbers;
  for (const Output::LogWrite& each : writes) numbers.push_back(each.ready_number);
  return numbers;
}

using Numbers = std::vector<std::uint64_t>;

TEST(DiskOrder, AWriteThatNobodyWaitsForGoesWithTheNextSync) {
  DiskOrder order;
  order.add({write(1, false)});
  EXPECT_FALSE(order.wants_sync());
  EXPECT_EQ(numbers(order.take_log_writes(false)), Numbers());
  order.add({write(2, true)});
  EXPECT_TRUE(order.wants_sync());
  EXPECT_EQ(numbers(order.take_log_writes(false)), (Numbers{1, 2}));
  EXPECT_FALSE(order.wants_sync());
}

TEST(DiskOrder, AtTheEndTheLogGetsEverything) {
  DiskOrder order;
  order.add({write(1, false)});
  EXPECT_EQ(numbers(order.take_log_writes(true)), Numbers{1});
}

TEST(DiskOrder, TheLogFollowsTheStoreIntoASnapshot) {
  DiskOrder order;
  order.add({write(1, true), installation(2, 40)});
  EXPECT_TRUE(order.is_installing());
  EXPECT_FALSE(order.wants_sync());
  EXPECT_EQ(numbers(order.take_log_writes(true)), Numbers());

  const auto position = order.take_exchange();
  ASSERT_TRUE(position);
  EXPECT_EQ(position->index, 40U);
  EXPECT_FALSE(order.take_exchange()) << "once for each installation";
  order.add({write(3, true)});
  EXPECT_EQ(numbers(order.take_log_writes(true)), Numbers());

  order.exchanged();
  EXPECT_TRUE(order.wants_sync());
  EXPECT_EQ(numbers(order.take_log_writes(false)), (Numbers{1, 2, 3}));

  EXPECT_FALSE(order.complete_installation(1));
  EXPECT_TRUE(order.is_installing());
  EXPECT_TRUE(order.complete_installation(3));
  EXPECT_FALSE(order.is_installing());
  EXPECT_FALSE(order.complete_installation(4)) << "there is none any more";
}

}  // namespace
}  // namespace conclave::replica
