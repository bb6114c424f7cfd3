#include "conclave/mvcc/walks/write_walk.h"

#include <string>
#include <vector>

#include "conclave/base/random.h"

#include "tests/support/whole_walks.h"
#include "tests/unit/mvcc/support.h"

namespace conclave::mvcc::testing {
namespace {

using etcdserverpb::Compare;
using etcdserverpb::RangeRequest;
using etcdserverpb::RequestOp;
using etcdserverpb::TxnRequest;
using etcdserverpb::TxnResponse;

std::string numbered(std::uint64_t number) {
  return "k" + std::to_string(10'000 + number);
}

std::string everything(StoreUnderTest& store) {
  return store.range(range_request("k", "l")).SerializeAsString();
}

Compare all_exist(std::string key, std::string end) {
  Compare compare;
  compare.set_key(std::move(key));
  compare.set_range_end(std::move(end));
  compare.set_result(Compare::GREATER);
  compare.set_version(0);
  return compare;
}

RequestOp random_operation(Random& random, std::uint64_t key_count) {
  const std::uint64_t first = random.below(key_count);
  const std::string end = numbered(first + random.below(key_count / 2));
  if (random.below(3) == 0) {
    auto put = put_request(numbered(first), std::to_string(random.below(100)));
    put.set_prev_kv(true);
    return op(put);
  }
  if (random.below(3) == 0) {
    auto erase = delete_request(numbered(first), random.below(4) == 0 ? "" : end);
    erase.set_prev_kv(true);
    return op(erase);
  }
  RangeRequest range = range_request(numbered(first), end);
  range.set_count_only(random.below(4) == 0);
  range.set_limit(static_cast<std::int64_t>(random.below(2) * 5));
  range.set_sort_order(RangeRequest::DESCEND);
  range.set_sort_target(random.below(2) == 0 ? RangeRequest::VALUE : RangeRequest::KEY);
  return op(range);
}

// Keys, values and the count of a response, without revisions.
std::string gist(const etcdserverpb::ResponseOp& response) {
  std::string text = std::to_string(response.response_range().count()) + "," +
                     std::to_string(response.response_delete_range().deleted()) + "," +
                     response.response_put().prev_kv().value();
  for (const auto* records :
       {&response.response_range().kvs(), &response.response_delete_range().prev_kvs()}) {
    for (const mvccpb::KeyValue& kv : *records) text += " " + kv.key() + "=" + kv.value();
  }
  return text;
}

// The twin carries out each operation as a request of its own.
TEST(WriteWalk, NobodySeesAStepAndEachOperationSeesThoseBeforeIt) {
  constexpr std::uint64_t kKeys = 600;
  for (std::uint64_t seed = 1; seed <= 12; ++seed) {
    Random random(seed);
    StoreUnderTest store;
    StoreUnderTest twin;
    for (std::uint64_t i = 0; i < kKeys; ++i) {
      for (StoreUnderTest* each : {&store, &twin}) each->put(numbered(i), std::to_string(i % 7));
    }
    std::vector<RequestOp> operations;
    operations.reserve(10);
    for (int i = 0; i < 10; ++i) operations.push_back(random_operation(random, kKeys));
    const TxnRequest request =
        txn_request({all_exist("k", "l")}, {op(txn_request({all_exist("k", "l")}, operations))});
    const std::string before = everything(store);
    const std::int64_t revision = store->current_revision();

    WriteWalk walk(*store, request);
    int steps = 0;
    for (bool done = false; !done; ++steps) {
      WalkBudget budget{1 + random.below(100), 1 << 20};
      done = *walk.step(StoreUnderTest::any_lease(), budget);
      if (steps % 16 == 0 || done) {
        ASSERT_TRUE(everything(store) == before) << seed;
      }
      ASSERT_TRUE(store->events_from(revision + 1, 10, 1 << 20)->revisions.empty());
    }
    EXPECT_GT(steps, 12);
    walk.changes().publish();
    TxnResponse response;
    std::optional<ResponseWalk> rest = walk.respond(response);
    ASSERT_TRUE(rest);
    for (WalkBudget budget{1, 1}; !*rest->step(budget); budget = {200, 1 << 20}) {
      store.del(numbered(random.below(kKeys)));
      store.put(numbered(random.below(kKeys)), "later");
      ASSERT_TRUE(store->compact(compaction_request(store->current_revision())));
      while (store->compaction_pending()) store->compaction_step(1000);
      store.commit();
    }
    for (std::size_t i = 0; i < operations.size(); ++i) {
      const auto alone =
          whole::txn(*twin, txn_request({}, {operations[i]}), StoreUnderTest::any_lease());
      EXPECT_EQ(gist(response.responses(0).response_txn().responses(static_cast<int>(i))),
                gist(alone->response.responses(0)))
          << "seed " << seed << ", operation " << i;
    }
  }
}

TEST(WriteWalk, ValuesForAResponseAreNotReadIfNobodyWaits) {
  StoreUnderTest store;
  store.put("j", "old");
  store.put("k", "old");
  store.commit();
  Batch loss;  // a read of either value would fail the store
  for (const std::int64_t revision : {2, 3}) {
    loss.writes.push_back({Table::records, record_key({revision, 0}, false), std::nullopt});
  }
  ASSERT_TRUE(store.storage.commit(loss));
  auto replacement = put_request("j", "new");
  replacement.set_prev_kv(true);
  auto removal = delete_request("k");
  removal.set_prev_kv(true);
  const auto request = txn_request({}, {op(range_request("k")), op(removal), op(replacement)});
  WriteWalk walk(*store, request);
  WalkBudget budget = WalkBudget::unlimited();
  ASSERT_TRUE(*walk.step(StoreUnderTest::any_lease(), budget));
  EXPECT_EQ(walk.changes().publish()->events.size(), 2U);
  EXPECT_FALSE(store->failure());
}

// Members with other slices, also those of other releases, must refuse the same transactions.
TEST(WriteWalk, TheLimitOfComparesDoesNotDependOnTheSteps) {
  StoreUnderTest store;
  store.put("k", std::string(1 << 20, 'v'));
  Compare by_value;
  by_value.set_key("k");
  by_value.set_target(Compare::VALUE);
  by_value.set_result(Compare::NOT_EQUAL);
  for (const std::size_t count : {128U, 129U}) {
    const TxnRequest request = txn_request(std::vector<Compare>(count, by_value), {});
    WriteWalk walk(*store, request);
    api::Reply<bool> done = false;
    while (done && !*done) {
      WalkBudget budget{1, 1};
      done = walk.step(StoreUnderTest::any_lease(), budget);
    }
    EXPECT_EQ(done.has_value(), count == 128);
  }
}

TEST(WriteWalk, TheEventsOfALongRevisionAreNotHeld) {
  StoreUnderTest store;
  for (std::uint64_t i = 0; i < 20; ++i) store.put(numbered(i), "v");
  store->set_held_events_max({.count = 5});
  const std::int64_t revision = store.del(numbered(3), numbered(15));
  const RevisionEvents& events = *store.events.back();
  EXPECT_TRUE(events.events.empty());
  EXPECT_EQ(events.delete_count, 12U);
  ASSERT_TRUE(events.unheld);
  EXPECT_EQ(events.unheld.value().first + events.unheld.value().last, numbered(3) + numbered(14));
  store.put("after", "v");
  const auto page = store->events_from(revision, 10, 1 << 20);
  ASSERT_EQ(page->revisions.size(), 1U);
  EXPECT_FALSE(page->revisions[0]->is_held());
  EXPECT_EQ(page->next, revision + 1);
}

TEST(WriteCost, TheIndexKnowsAboutHowLongAValueIsAlsoAfterARestart) {
  StoreUnderTest store;
  const std::vector<std::uint64_t> sizes{0, 1, 15, 16, 17, 31, 33, 1000, 65'537, 1'572'864};
  for (const std::uint64_t size : sizes) store.put(numbered(size), std::string(size, 'v'));
  store.commit();
  for (int start = 0; start < 2; ++start, store.restart()) {
    for (const std::uint64_t size : sizes) {
      const std::uint64_t known = store->value_bytes({numbered(size), ""});
      EXPECT_GE(known, size);
      EXPECT_LE(known, size + size / 8);
    }
  }
}

TEST(WriteCost, ARangeWeighsAsMuchAsItHasKeys) {
  StoreUnderTest store;
  for (std::uint64_t i = 0; i < 1000; ++i) store.put(numbered(i), "");
  store.del(numbered(100), numbered(110));
  EXPECT_EQ(store->weigh({numbered(95), numbered(115)}, 5000), 10U);
  EXPECT_EQ(store->weigh({numbered(200), numbered(900)}, 5000), 700U);
  EXPECT_EQ(store->weigh({numbered(5), numbered(5)}, 5000), 0U);
  EXPECT_EQ(store->weigh({"a", "z"}, 5000), 990U);
  EXPECT_LT(store->weigh({"a", "z"}, 10), 300U);
}

}  // namespace
}  // namespace conclave::mvcc::testing
