// Reads that sort or filter by a revision, as the contenders for a lock make them: their answers,
// and how their work grows with the queue.
#include <algorithm>
#include <format>
#include <functional>

#include "conclave/base/random.h"
#include "conclave/mvcc/walks/walk.h"

#include "tests/support/whole_walks.h"
#include "tests/unit/mvcc/support.h"

namespace conclave::mvcc::testing {
namespace {

using etcdserverpb::RangeRequest;
using etcdserverpb::RangeResponse;

RangeRequest queue_read(RangeRequest::SortTarget target, RangeRequest::SortOrder order,
                        std::int64_t limit) {
  RangeRequest request = range_request("q/", "q0");
  request.set_sort_target(target);
  request.set_sort_order(order);
  request.set_limit(limit);
  request.set_keys_only(true);
  return request;
}

// The answer to a keys-only `request`, made from the plain walk over all keys of its range.
RangeResponse filtered_and_sorted(const RangeResponse& all, const RangeRequest& request) {
  const auto within = [](std::int64_t value, std::int64_t min, std::int64_t max) {
    return (min == 0 || value >= min) && (max == 0 || value <= max);
  };
  std::vector<const mvccpb::KeyValue*> found;
  for (const mvccpb::KeyValue& kv : all.kvs()) {
    if (within(kv.create_revision(), request.min_create_revision(),
               request.max_create_revision()) &&
        within(kv.mod_revision(), request.min_mod_revision(), request.max_mod_revision())) {
      found.push_back(&kv);
    }
  }
  if (request.sort_target() != RangeRequest::KEY) {
    std::ranges::stable_sort(found, {}, [&](const mvccpb::KeyValue* kv) {
      const bool by_create = request.sort_target() == RangeRequest::CREATE;
      const std::int64_t revision = by_create ? kv->create_revision() : kv->mod_revision();
      return request.sort_order() == RangeRequest::DESCEND ? -revision : revision;
    });
  }
  RangeResponse response;
  *response.mutable_header() = all.header();
  response.set_count(all.kvs_size());
  response.set_more(request.limit() > 0 && std::ssize(found) > request.limit());
  if (response.more()) found.resize(static_cast<std::size_t>(request.limit()));
  for (const mvccpb::KeyValue* kv : found) *response.add_kvs() = *kv;
  return response;
}

RangeRequest plain(const RangeRequest& request) {
  RangeRequest all = range_request(request.key(), request.range_end(), request.revision());
  all.set_keys_only(true);
  return all;
}

// A queue of several blocks that changes at random.
class RandomQueue {
 public:
  explicit RandomQueue(std::uint64_t seed) : random(seed) {}

  std::string key() { return std::format("q/{:04}", random.below(kNames)); }

  // Puts and deletes keys in one revision. Keys that are put together have equal revisions.
  etcdserverpb::TxnRequest writes() {
    etcdserverpb::TxnRequest txn;
    const std::uint64_t count = 1 + random.below(random.chance(1, 4) ? 40 : 2);
    const std::uint64_t stride = 1 + random.below(kNames / count);
    const std::uint64_t first = random.below(kNames);
    for (std::uint64_t i = 0; i < count; ++i) {
      const std::string name = std::format("q/{:04}", (first + i * stride) % kNames);
      *txn.add_success() =
          random.chance(1, 4) ? op(delete_request(name)) : op(put_request(name, "v"));
    }
    return txn;
  }

  void change() {
    EXPECT_TRUE(whole::txn(*store, writes(), StoreUnderTest::any_lease()));
    if (random.chance(1, 150)) store.del(key(), key());  // so that blocks get merged
    if (random.chance(1, 60)) (void)store->compact(compaction_request(store->current_revision()));
    store->compaction_step(20);
  }

  RangeRequest read() {
    const auto order = random.chance(1, 2) ? RangeRequest::ASCEND : RangeRequest::DESCEND;
    const auto limit = static_cast<std::int64_t>(random.below(random.chance(1, 4) ? 300 : 5));
    RangeRequest request =
        queue_read(random.chance(2, 3) ? RangeRequest::CREATE : RangeRequest::MOD, order, limit);
    if (random.chance(1, 5)) request = queue_read(RangeRequest::KEY, RangeRequest::NONE, limit);
    if (random.chance(1, 4)) request.set_key(key());
    if (random.chance(1, 4)) request.set_range_end(key());
    const std::int64_t now = store->current_revision();
    const auto bound = [&] {
      const auto distance = static_cast<std::int64_t>(random.below(random.chance(1, 2) ? 9 : 400));
      return random.chance(1, 10) ? distance - 4 : now + 2 - distance;
    };
    if (random.chance(1, 5)) request.set_min_create_revision(bound());
    if (random.chance(1, 3)) request.set_max_create_revision(bound());
    if (random.chance(1, 8)) request.set_min_mod_revision(bound());
    if (random.chance(1, 8)) request.set_max_mod_revision(bound());
    if (random.chance(1, 3)) {
      request.set_revision(
          std::clamp(bound(), std::max<std::int64_t>(1, store->compact_revision()), now));
    }
    return request;
  }

  Random random;
  StoreUnderTest store;

 private:
  static constexpr std::uint64_t kNames = 1500;
};

TEST(RevisionSearch, AnswersAsThePlainWalkDoesWhileTheQueueChanges) {
  for (std::uint64_t seed = 1; seed <= 12; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    RandomQueue queue(seed);
    for (int round = 0; round < 400; ++round) {
      queue.change();
      if (queue.random.chance(1, 200)) {
        queue.store.commit();
        queue.store.restart();
      }
      const RangeRequest request = queue.read();
      const RangeResponse expected =
          filtered_and_sorted(queue.store.range(plain(request)), request);
      RangeResponse response;
      ReadWalk walk(*queue.store, request, response);
      for (;; queue.change()) {
        WalkBudget budget{1 + queue.random.below(1500), 1 << 20};
        const api::Reply<bool> done = walk.step(budget);
        ASSERT_TRUE(done);
        if (*done) break;
      }
      ASSERT_EQ(response.SerializeAsString(), expected.SerializeAsString())
          << round << ": " << request.ShortDebugString();
    }
  }
}

TEST(RevisionSearch, SeesOnlyTheEarlierChangesOfItsTransaction) {
  for (std::uint64_t seed = 1; seed <= 6; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    RandomQueue queue(seed);
    for (int round = 0; round < 400; ++round) {
      queue.change();
      const RangeRequest request = queue.read();
      etcdserverpb::TxnRequest txn = queue.writes();
      const int place = txn.success_size();
      *txn.add_success() = op(request);
      *txn.add_success() = op(plain(request));
      *txn.add_success() = op(delete_request(queue.key()));
      const auto written = whole::txn(*queue.store, txn, StoreUnderTest::any_lease());
      ASSERT_TRUE(written);
      const auto& answers = written->response.responses();
      ASSERT_EQ(
          answers[place].response_range().SerializeAsString(),
          filtered_and_sorted(answers[place + 1].response_range(), request).SerializeAsString())
          << round << ": " << request.ShortDebugString();
    }
  }
}

// The average work of a read while 10,000 contenders arrive, and then leave in turn. `read_of`
// makes a contender's read from the revision of its key. Each read is eight revisions late, as on a
// busy server.
std::size_t work_of_read(bool random_names,
                         const std::function<RangeRequest(std::int64_t)>& read_of) {
  constexpr std::size_t kLength = 10'000;
  StoreUnderTest store;
  Random random(1);
  std::size_t work = 0;
  const auto read = [&](std::int64_t own) {
    RangeRequest request = read_of(own);
    request.set_revision(std::max<std::int64_t>(1, store->current_revision() - 8));
    RangeResponse response;
    WalkBudget budget = WalkBudget::unlimited();
    EXPECT_TRUE(ReadWalk(*store, request, response).step(budget));
    work += WalkBudget::unlimited().work - budget.work;
  };
  std::vector<std::pair<std::string, std::int64_t>> keys;
  while (keys.size() < kLength) {
    const std::uint64_t name = random_names ? random.next() : keys.size();
    const std::string key = std::format("q/{:016x}", name);
    read(keys.emplace_back(key, store.put(key, "v")).second);
  }
  for (const auto& [key, revision] : keys) {
    read(revision);
    store.del(key);
  }
  return work / (2 * kLength);
}

// A look at each key would cost 5,000 on average.
TEST(RevisionSearch, AReadOfALongQueueLooksAtBlocksAndFewKeys) {
  const auto ahead = [](std::int64_t limit) {
    return [limit](std::int64_t own) {
      RangeRequest request = queue_read(RangeRequest::CREATE, RangeRequest::DESCEND, limit);
      request.set_max_create_revision(own - 1);
      return request;
    };
  };
  const std::map<std::string, std::function<RangeRequest(std::int64_t)>> reads = {
      {"the key ahead", ahead(1)},
      {"a reader's second page", ahead(32)},
      {"the holder",
       [](std::int64_t) { return queue_read(RangeRequest::CREATE, RangeRequest::ASCEND, 1); }},
      {"the key ahead, by mod revision", [](std::int64_t own) {
         RangeRequest request = queue_read(RangeRequest::MOD, RangeRequest::DESCEND, 1);
         request.set_max_mod_revision(own - 1);
         return request;
       }}};
  for (const auto& [name, read_of] : reads) {
    for (const bool random_names : {false, true}) {
      EXPECT_LT(work_of_read(random_names, read_of), 200U)
          << name << (random_names ? ", with random names" : "");
    }
  }
}

// A waiter that has just arrived counts the keys behind it, to learn its position.
TEST(RevisionSearch, AFilterPassesOverBlocksWithoutAMatch) {
  StoreUnderTest store;
  for (int i = 0; i < 10'000; ++i) store.put(std::format("q/{:04}", i * 7919 % 10'000), "v");
  RangeRequest request = queue_read(RangeRequest::KEY, RangeRequest::NONE, 0);
  request.set_min_create_revision(store->current_revision());
  store.range(request);  // sorts the blocks
  RangeResponse response;
  WalkBudget budget{1'000, 1 << 20};
  EXPECT_TRUE(*ReadWalk(*store, request, response).step(budget));
  EXPECT_EQ(response.kvs_size(), 1);
  EXPECT_EQ(response.count(), 10'000);
}

}  // namespace
}  // namespace conclave::mvcc::testing
