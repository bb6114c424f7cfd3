#include "conclave/replica/writes/group_commit.h"

#include <gtest/gtest.h>

#include "tests/support/simulated/memory_storage.h"
#include "tests/support/simulated/simulated_disk.h"
#include "tests/support/simulated/simulated_member.h"

namespace conclave::replica {
namespace {

constexpr std::chrono::milliseconds kGroupWindow(10);

class GroupCommitTest : public testing::Test {
 protected:
  using Request = etcdserverpb::TxnRequest;
  using Response = etcdserverpb::TxnResponse;

  void SetUp() override {
    test::SimulatedMember::Setup setup;
    setup.adjust = [](Options& options) { options.group_commit_window = kGroupWindow; };
    member_ = test::SimulatedMember::start(disk_, storage_, setup).value();
    ASSERT_TRUE(member_->put("first", "")->acknowledged());
  }

  auto send(const Request& request) {
    auto ticket = member_->submit<Request, Response>(request);
    EXPECT_TRUE(member_->step());
    return ticket;
  }
  auto enter(const std::string& key) {
    Request request;
    request.add_success()->mutable_request_put()->set_key(key);
    return send(request);
  }
  auto release(const std::string& key) {
    Request request;
    request.add_success()->mutable_request_delete_range()->set_key(key);
    return send(request);
  }

  test::SimulatedDisk disk_;
  test::MemoryStorage storage_;
  std::unique_ptr<test::SimulatedMember> member_;
};

TEST_F(GroupCommitTest, TheTwoWritesAfterAReleaseShareACommitAndKeepTheirOrder) {
  ASSERT_TRUE(release("a")->acknowledged());
  const auto first = enter("a");
  EXPECT_FALSE(first->answered);
  const auto second = enter("b");
  ASSERT_TRUE(first->acknowledged() && second->acknowledged());
  EXPECT_EQ(first->response.header().revision() + 1, second->response.header().revision());
}

TEST_F(GroupCommitTest, AWriteWaitsNoLongerThanTheWindow) {
  ASSERT_TRUE(release("a")->acknowledged());
  const auto lone = enter("a");
  EXPECT_EQ(member_->replica().next_deadline(), member_->now() + kGroupWindow);
  ASSERT_TRUE(member_->advance(kGroupWindow));
  EXPECT_TRUE(lone->acknowledged());
}

TEST_F(GroupCommitTest, NothingWaitsInAQuietStore) {
  EXPECT_TRUE(enter("a")->acknowledged());
  ASSERT_TRUE(release("a")->acknowledged());
  ASSERT_TRUE(member_->advance(kGroupWindow));
  EXPECT_TRUE(enter("b")->acknowledged());
}

TEST_F(GroupCommitTest, ALoneClientWithEverNewKeysSeldomWaits) {
  int waits = 0;
  for (int turn = 0; turn < 2000; ++turn) {
    const std::string key = std::to_string(turn);
    if (!enter(key)->answered) {
      ++waits;
      ASSERT_TRUE(member_->advance(kGroupWindow));
    }
    ASSERT_TRUE(release(key)->acknowledged());
  }
  EXPECT_LE(waits, 15);
}

}  // namespace
}  // namespace conclave::replica
