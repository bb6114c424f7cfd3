#include <chrono>
#include <future>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/client/client.h"
#include "conclave/shards/shard_member.h"

#include "tests/support/process.h"
#include "tests/system/recipes/shared_store.h"

namespace conclave {
namespace {

using namespace std::chrono_literals;

// Shards on real stores, in real time. Each test has a group of its own.
class ShardsStoresTest : public ::testing::Test {
 protected:
  static void SetUpTestSuite() { store_ = test::SharedStore::start(CONCLAVE_PEERS_DIR); }
  static void TearDownTestSuite() { store_.reset(); }

  void SetUp() override {
    if (!store_) GTEST_SKIP() << "no etcd in " CONCLAVE_PEERS_DIR;
    name_ = ::testing::UnitTest::GetInstance()->current_test_info()->name();
    client_.emplace(store_->connect());
  }
  ShardMember join(Session& session, const std::string& name) const {
    return ShardMember::join(session, name_, {.shards = 12, .name = name, .join_delay = 100ms})
        .value();
  }
  // Gives back what others should have, and returns how many are left.
  static std::size_t obey(ShardMember& member) {
    std::size_t kept = 0;
    for (const OwnedShard& shard : member.shards()) {
      if (shard.wanted) {
        member.give_back(shard);
      } else {
        ++kept;
      }
    }
    return kept;
  }

  static std::unique_ptr<test::SharedStore> store_;
  std::string name_;
  std::optional<Client> client_;
};
std::unique_ptr<test::SharedStore> ShardsStoresTest::store_;

TEST_F(ShardsStoresTest, MembersShareAndHandOver) {
  Session first_session = Session::open(*client_).value();
  Session second_session = Session::open(*client_).value();
  ShardMember first = join(first_session, "a");
  ASSERT_TRUE(test::wait_until([&] { return first.shards().size() == 12; }));
  ShardMember second = join(second_session, "b");
  ASSERT_TRUE(test::wait_until([&] {
    const std::size_t kept = obey(first);
    return kept < 12 && kept + second.shards().size() == 12;
  }));
  EXPECT_GE(first.shards().size(), 4U);
  EXPECT_GE(second.shards().size(), 4U);

  const OwnedShard shard = second.shards().front();
  const Put put{.key = name_ + "/work", .value = "done"};
  EXPECT_TRUE(second.txn(shard).then(put).commit());
  EXPECT_TRUE(second.leave());
  EXPECT_EQ(second.txn(shard).then(put).commit().error().code, Errc::not_held);
  EXPECT_EQ(second.next({}).error().code, Errc::not_held);
  EXPECT_TRUE(test::wait_until([&] { return first.shards().size() == 12; }));
}

TEST_F(ShardsStoresTest, ALostSessionTakesItsShardsAlong) {
  Session first_session = Session::open(*client_).value();
  Session second_session = Session::open(*client_).value();
  ShardMember first = join(first_session, "a");
  ShardMember second = join(second_session, "b");
  ASSERT_TRUE(test::wait_until([&] { return obey(first) + obey(second) == 12; }));
  ASSERT_TRUE(first_session.close());
  EXPECT_TRUE(first.shards().empty());
  EXPECT_EQ(first.next({}).error().code, Errc::session_lost);
  EXPECT_TRUE(test::wait_until([&] { return second.shards().size() == 12; }));
}

TEST_F(ShardsStoresTest, AMemberOfALastingSessionJoinsAgainUntilItLeaves) {
  Session session = Session::open(*client_, {.ttl = 3s, .lasting = true}).value();
  ShardMember member = join(session, "a");
  std::vector<OwnedShard> owned;
  while (owned.size() < 12) owned = member.next(owned).value();
  const OwnedShard former = owned.front();
  EXPECT_TRUE(member.owns(former));

  ASSERT_TRUE(client_->revoke(session.lease()));
  do {
    owned = member.next(owned).value();
  } while (owned.size() < 12);
  EXPECT_FALSE(member.owns(former));
  EXPECT_TRUE(member.owns(owned.front()));
  EXPECT_GT(owned.front().fence, former.fence);

  EXPECT_TRUE(member.leave());
  const LeaseId second = session.lease();
  ASSERT_TRUE(client_->revoke(second));
  ASSERT_TRUE(test::wait_until([&] { return session.lease() != second; }));
  EXPECT_EQ(member.next({}).error().code, Errc::not_held);
}

TEST_F(ShardsStoresTest, AShardThatWasGivenBackIsGoneAtOnce) {
  Session session = Session::open(*client_).value();
  ShardMember member = join(session, "a");
  ASSERT_TRUE(test::wait_until([&] { return member.shards().size() == 12; }));
  const std::vector<OwnedShard> before = member.shards();
  const std::vector<OwnedShard> rest(before.begin() + 1, before.end());

  // The client's thread is busy, so the member has not heard of it yet.
  std::promise<void> go_on;
  Store& store = *client_;
  store.executor().post([busy = go_on.get_future().share()] { busy.wait(); });
  member.give_back(before.front());
  EXPECT_EQ(member.shards(), rest);
  go_on.set_value();

  EXPECT_TRUE(test::wait_until([&] {
    const std::vector<OwnedShard> now = member.shards();
    return now.size() == 12 && now.front().fence > before.front().fence;
  }));
}

TEST_F(ShardsStoresTest, ThousandsOfShardsThatWereGivenBackAreGoneAtOnce) {
  Session session = Session::open(*client_, {.ttl = 60s}).value();
  ShardMember member =
      ShardMember::join(session, name_, {.shards = 4096, .name = "a", .join_delay = 0ms}).value();
  ASSERT_TRUE(test::wait_until([&] { return member.shards().size() == 4096; }));

  // All of them wait for the client's thread.
  std::promise<void> go_on;
  Store& store = *client_;
  store.executor().post([busy = go_on.get_future().share()] { busy.wait(); });
  for (const OwnedShard& shard : member.shards()) member.give_back(shard);
  EXPECT_TRUE(member.shards().empty());
  go_on.set_value();
}

TEST_F(ShardsStoresTest, WrongOptionsAreRefused) {
  Session session = Session::open(*client_).value();
  EXPECT_EQ(ShardMember::join(session, name_).error().code, Errc::invalid_argument) << "no name";
  EXPECT_EQ(ShardMember::join(session, name_, {.shards = 0, .name = "a"}).error().code,
            Errc::invalid_argument);
  ShardMember first = join(session, "a");
  ASSERT_TRUE(test::wait_until([&] { return first.shards().size() == 12; }));
  const ShardMember other = ShardMember::join(session, name_, {.shards = 13, .name = "b"}).value();
  const auto refused = other.next({});
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, Errc::mismatch) << refused.error().message;
  EXPECT_EQ(first.shards().size(), 12U);
}

}  // namespace
}  // namespace conclave
