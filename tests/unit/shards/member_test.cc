#include <chrono>
#include <string>
#include <thread>

#include <gtest/gtest.h>

#include "conclave/session/store_calls.h"
#include "conclave/shards/shard_member.h"

#include "tests/support/forgetful_store.h"
#include "tests/support/local_store.h"

namespace conclave {
namespace {

using namespace std::chrono_literals;

class ShardMemberTest : public ::testing::Test {
 protected:
  ShardMember join() {
    return ShardMember::join(session_, "g", {.shards = 1, .name = "a", .join_delay = 0ms}).value();
  }

  test::LocalStore store_;
  test::ForgetfulStore lossy_{store_};
  Session session_ = Session::open(lossy_, {.ttl = 600s}).value();
};

TEST_F(ShardMemberTest, ALateWriteNeverReplacesANewerOne) {
  ShardMember member = join();
  const OwnedShard shard = member.next({}).value().at(0);
  lossy_.delay_next("k");
  EXPECT_EQ(member.txn(shard).then(Put{"k", "late"}).commit().error().code, Errc::unknown_outcome);
  const OwnedShard former{shard.number, Fence{shard.fence.revision - 1}};
  EXPECT_EQ(member.txn(former).then(Put{"k", "stale"}).commit().error().code, Errc::not_held);
  ASSERT_TRUE(member.txn(shard).then(Put{"k", "new"}).commit());
  lossy_.deliver_delayed();
  EXPECT_EQ(session::read(store_, {.key = "k"}).value().kvs.at(0).value, "new");
  EXPECT_TRUE(member.owns(shard));
  ASSERT_TRUE(member.leave());
  EXPECT_EQ(member.txn(shard).then(Put{"k", "gone"}).commit().error().code, Errc::not_held);
}

TEST_F(ShardMemberTest, AKeyThatArrivesAfterTheMemberHasLeftIsRemoved) {
  lossy_.delay_next("+shards/g/member/");
  ShardMember member = join();
  ASSERT_TRUE(member.next({}));
  ASSERT_TRUE(member.leave());
  lossy_.deliver_delayed();
  const Get all{.key = "+shards/", .range_end = "+shards0"};
  while (!session::read(store_, all).value().kvs.empty()) std::this_thread::sleep_for(1ms);
}

}  // namespace
}  // namespace conclave
