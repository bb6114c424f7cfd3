#include "conclave/base/random.h"

#include "tests/support/whole_walks.h"
#include "tests/unit/mvcc/support.h"

namespace conclave::mvcc::testing {
namespace {

std::uint32_t hash(StoreUnderTest& store, std::int64_t revision = 0) {
  auto reply = whole::hash_kv(*store, revision);
  EXPECT_TRUE(reply);
  return reply ? reply->hash() : 0;
}

// The expected numbers are the answers of etcd 3.4.23 for the same history.
TEST(Hash, EqualsEtcds) {
  StoreUnderTest store;
  EXPECT_EQ(hash(store), 1084519789U);
  store.put("a", "1");
  EXPECT_EQ(hash(store), 2587454935U);
  store.put("a", "2");
  store.commit();  // the hash does not depend on whether the records are committed
  store.put("b", "9");
  EXPECT_EQ(hash(store), 3921908721U);
  store.del("a");
  EXPECT_EQ(hash(store), 4147084260U);
  store.put("a", "3");
  store.put("c", "1");
  ASSERT_TRUE(whole::txn(*store,
                         txn_request({}, {op(put_request("d", "4")), op(put_request("e", "5"))}),
                         StoreUnderTest::any_lease()));
  store.del("c");
  store.put("f", "l", 77);
  EXPECT_EQ(hash(store), 2064009409U);
  EXPECT_EQ(hash(store, 4), 3921908721U);
  EXPECT_EQ(hash(store, 5), 4147084260U);

  ASSERT_TRUE(store->compact(compaction_request(5)));
  for (const bool removed : {false, true}) {
    if (removed) store.compact_physically();
    EXPECT_EQ(hash(store), 2430325324U);
    EXPECT_EQ(hash(store, 6), 1289816128U);
    EXPECT_EQ(hash(store, 8), 80463698U);
    EXPECT_EQ(whole::hash_kv(*store, 4).error(), api::Refusal::compacted);
    EXPECT_EQ(whole::hash_kv(*store, 11).error(), api::Refusal::future_revision);
  }
  ASSERT_TRUE(store->compact(compaction_request(8)));
  EXPECT_EQ(hash(store), 2906664518U);
  store.del(kNoEnd, kNoEnd);
  EXPECT_EQ(hash(store), 4193459416U);
  ASSERT_TRUE(store->compact(compaction_request(11)));
  EXPECT_EQ(hash(store), 1084519789U);
  store.compact_physically();
  EXPECT_EQ(hash(store), 1084519789U);
}

// Members are compared with each other, or with their own earlier hash, also after a compaction.
TEST(Hash, ACompactionAtZeroHoldsUpNothing) {
  StoreUnderTest store;
  for (int i = 0; i < 50; ++i) store.put("a", std::to_string(i));
  ASSERT_TRUE(store->compact(compaction_request(0)));
  ASSERT_TRUE(store->compact(compaction_request(40)));
  for (int step = 0; step < 1000 && store->compaction_pending(); ++step) store->compaction_step(3);
  EXPECT_FALSE(store->compaction_pending());
  const std::uint32_t before = whole::hash_kv(*store, 0)->hash();
  store.put("b", "1");
  EXPECT_NE(whole::hash_kv(*store, 0)->hash(), before);
}

TEST(Hash, StaysTheSameAfterACompaction) {
  Random random(1);
  StoreUnderTest store;
  std::int64_t before_last = -1;
  for (int round = 0; round < 30; ++round) {
    for (int i = 0; i < 20; ++i) {
      const std::string key = "k" + std::to_string(random.below(15));
      if (random.chance(1, 4)) {
        store.del(key);
      } else {
        store.put(key, std::to_string(round));
      }
    }
    store.commit();
    const std::int64_t revision =
        store->current_revision() - static_cast<std::int64_t>(random.below(5));
    const auto expected = whole::hash_kv(*store, revision);
    ASSERT_TRUE(expected);
    EXPECT_EQ(expected->compact_revision(), before_last);
    ASSERT_TRUE(store->compact(compaction_request(revision)));
    const auto check = [&, before = before_last](const char* when) {
      const auto found = whole::hash_kv(*store, revision);
      ASSERT_TRUE(found) << when;
      EXPECT_EQ(found->hash(), expected->hash()) << when << ", at " << revision;
      EXPECT_EQ(found->compact_revision(), before) << when;
      EXPECT_EQ(found->hash_revision(), revision) << when;
    };
    check("at once");
    store->compaction_step(3);
    check("while it is taken");
    store.put("later", std::to_string(round));
    store.commit();
    if (random.chance(1, 2)) {
      store.restart();
      check("after a start");
    }
    before_last = revision;
    if (random.chance(1, 3)) continue;  // then the next compaction comes before the removal
    store.compact_physically();
    check("after the removal");
    store.restart();
    check("after the removal and a start");
  }
}

TEST(Hash, NamesTheRevisionsThatItCovers) {
  StoreUnderTest store;
  store.put("a", "1");
  store.put("a", "2");
  ASSERT_TRUE(store->compact(compaction_request(2)));
  auto reply = whole::hash_kv(*store, 0);
  ASSERT_TRUE(reply);
  EXPECT_EQ(reply->header().revision(), 3);
  EXPECT_EQ(reply->hash_revision(), 3);
  EXPECT_EQ(reply->compact_revision(), 2);
}

}  // namespace
}  // namespace conclave::mvcc::testing
