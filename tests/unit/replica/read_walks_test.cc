// Reads that take several steps: they run beside writes, within bounds, until they are abandoned.
#include "conclave/replica/reads/read_walks.h"

#include <array>

#include <gtest/gtest.h>

#include "conclave/mvcc/store.h"
#include "conclave/replica/replica.h"

#include "tests/support/simulated/memory_storage.h"
#include "tests/support/simulated/simulated_disk.h"
#include "tests/support/simulated/simulated_member.h"

namespace conclave::replica {
namespace {

using api::Refusal;
using etcdserverpb::PutRequest;
using etcdserverpb::PutResponse;
using etcdserverpb::RangeRequest;
using etcdserverpb::RangeResponse;

RangeRequest everything() {
  RangeRequest request;
  request.set_key(std::string(1, '\0'));
  request.set_range_end(std::string(1, '\0'));
  return request;
}

std::string key_of(int number) {
  return "key" + std::to_string(100000 + number);
}

class ReadWalksTest : public testing::Test {
 protected:
  static constexpr int kKeys = 4000;

  struct Room final : api::ResponseRoom {
    std::uint64_t client() const override { return number; }
    Verdict ask() const override { return verdict; }
    void grew(std::uint64_t now, bool) override { bytes = now; }
    void start_over() override { ++starts_over; }
    bool is_long() const override { return false; }

    std::uint64_t number = 0;
    Verdict verdict = Verdict::go;
    std::uint64_t bytes = 0;
    int starts_over = 0;
  };
  // The calls below 1000 are those of one client, the others those of a second one.
  void give_rooms(ReadWalks& walks) {
    rooms_[0].number = 1;
    rooms_[1].number = 2;
    walks.set_rooms([this](RequestId id) { return &rooms_[id / 1000]; });
  }

  void SetUp() override {
    for (int i = 0; i < kKeys; ++i) {
      PutRequest request;
      request.set_key(key_of(i));
      request.set_value(std::string(100, 'v'));
      ASSERT_TRUE(store_.put(request, [](std::int64_t) { return true; }));
    }
  }
  // Adds a read of all keys that has made its first step.
  void add(ReadWalks& walks, RequestId id, Instant now = {}) {
    RangeResponse& response = responses_[id];
    mvcc::ReadWalk walk(store_, request_, response);
    mvcc::WalkBudget budget{900, 1 << 20};
    ASSERT_FALSE(*walk.step(budget));
    walks.add(id, &response, std::move(walk), now);
  }
  static std::vector<Answer> run(ReadWalks& walks, Instant now = {}) {
    std::vector<Answer> all;
    while (walks.has_more()) {
      if (auto done = walks.step(now)) all.push_back(*done);
    }
    return all;
  }

  test::MemoryStorage storage_;
  mvcc::Store store_{storage_};
  std::array<Room, 2> rooms_;
  const RangeRequest request_ = everything();
  std::map<RequestId, RangeResponse> responses_;
};

TEST_F(ReadWalksTest, TakeTurns) {
  ReadWalks walks({});
  add(walks, 1);
  add(walks, 2);
  for (int i = 0; i < 6; ++i) EXPECT_FALSE(walks.step({}));
  EXPECT_EQ(responses_[1].kvs_size(), responses_[2].kvs_size());
  const auto done = run(walks);
  ASSERT_EQ(done.size(), 2U);
  for (const auto& each : done) EXPECT_TRUE(each.reply);
  EXPECT_EQ(responses_[1].kvs_size(), kKeys);
  EXPECT_EQ(responses_[2].kvs_size(), kKeys);
}

TEST_F(ReadWalksTest, WithoutRoomsOnlyTheOldestGoesOnBeyondTheBound) {
  ReadWalks walks({.count = 10, .bytes = 100'000});
  for (RequestId id = 1; id <= 3; ++id) add(walks, id);
  while (!walks.step({})) {
  }
  EXPECT_EQ(responses_[1].kvs_size(), kKeys);
  EXPECT_LT(responses_[2].kvs_size(), kKeys / 2);
  EXPECT_LT(responses_[3].kvs_size(), kKeys / 2);
  EXPECT_EQ(run(walks).size(), 2U);
}

TEST_F(ReadWalksTest, AClientWithoutRoomHoldsUpNoOther) {
  ReadWalks walks({.wait_timeout = std::chrono::seconds(60)});
  give_rooms(walks);
  const Instant begin{};
  for (RequestId id = 1; id <= 3; ++id) add(walks, id, begin);
  add(walks, 1000, begin);
  rooms_[0].verdict = Room::Verdict::wait;
  const auto done = run(walks, begin);
  ASSERT_EQ(done.size(), 1U);
  EXPECT_EQ(done[0].id, 1000U);
  EXPECT_EQ(rooms_[1].bytes, done[0].bytes);
  EXPECT_LT(responses_[1].kvs_size(), kKeys / 2);
  EXPECT_TRUE(walks.take_overdue(begin + std::chrono::seconds(59)).empty());
  EXPECT_EQ(walks.take_overdue(begin + std::chrono::seconds(60)).size(), 3U);
  EXPECT_TRUE(walks.empty());
}

TEST_F(ReadWalksTest, ClientsTakeTurnsHoweverManyReadsEachHas) {
  ReadWalks walks({});
  give_rooms(walks);
  for (RequestId id = 1; id <= 30; ++id) add(walks, id);
  add(walks, 1000);
  std::optional<Answer> first;
  while (!first) first = walks.step({});
  EXPECT_EQ(first->id, 1000U);
  rooms_[0].verdict = Room::Verdict::refuse;
  const auto refused = run(walks);
  ASSERT_EQ(refused.size(), 30U);
  EXPECT_EQ(refused[0].reply, Refusal::response_too_large);
}

TEST_F(ReadWalksTest, ShortReadsNeedNoRoom) {
  ReadWalks walks({});
  give_rooms(walks);
  rooms_[0].verdict = Room::Verdict::wait;
  const auto first = walks.plan_first_step(1);
  EXPECT_TRUE(walks.end_first_step(first, first.budget, 1000, true));
  EXPECT_FALSE(walks.end_first_step(first, {}, 1 << 20, true));
  EXPECT_EQ(rooms_[0].starts_over, 1);
  RangeRequest counting = everything();
  counting.set_count_only(true);
  mvcc::ReadWalk walk(store_, counting, responses_[2]);
  mvcc::WalkBudget budget{1, 1 << 20};
  ASSERT_FALSE(*walk.step(budget));
  walks.add(2, &responses_[2], std::move(walk), {});
  EXPECT_EQ(run(walks).size(), 1U);
  EXPECT_EQ(responses_[2].count(), kKeys);
}

TEST_F(ReadWalksTest, AFloodOfReadsFillsOnlyItsOwnPartOfATurn) {
  ReadWalks walks({});
  give_rooms(walks);
  const auto plan = [&](RequestId id) { return walks.plan_first_step(id); };
  int steps = 0;
  for (; steps < 1000 && !plan(1).budget.spent(); ++steps)
    walks.end_first_step(plan(1), {}, 0, true);
  EXPECT_LT(steps, 20);
  EXPECT_FALSE(plan(1000).budget.spent());
  walks.end_turn();
  EXPECT_EQ(plan(1).budget.work, ReadWalks::budget_of_first_step().work);
}

TEST_F(ReadWalksTest, BeginWhenTheirTurnComes) {
  ReadWalks walks({.count = 2});
  add(walks, 1);
  add(walks, 2);
  ASSERT_FALSE(walks.end_first_step({}, {}, 0, false)) << "a third one has to wait";
  for (const RequestId id : {3, 4}) {
    walks.add_later(
        id, &responses_[id],
        [this, id](Instant) { return mvcc::ReadWalk(store_, request_, responses_[id]); }, {});
  }
  for (int i = 0; i < 4; ++i) ASSERT_FALSE(walks.step({}));
  EXPECT_EQ(responses_[3].kvs_size(), 0) << "there are two before it";
  EXPECT_EQ(walks.take(&responses_[4]), std::optional<RequestId>(4));
  EXPECT_EQ(run(walks).size(), 3U);
  EXPECT_EQ(responses_[3].kvs_size(), kKeys);
}

TEST_F(ReadWalksTest, EndWhenTheyAreAbandoned) {
  ReadWalks walks({});
  add(walks, 1);
  add(walks, 2);
  EXPECT_EQ(walks.take(&responses_[1]), std::optional<RequestId>(1));
  EXPECT_EQ(walks.take(&responses_[1]), std::nullopt);
  EXPECT_EQ(run(walks).size(), 1U);
}

TEST(LongReads, AreNotRefusedForTheirNumber) {
  test::SimulatedDisk disk;
  test::MemoryStorage storage;
  test::SimulatedMember::Setup setup;
  setup.adjust = [](Options& options) { options.walks.count = 3; };
  auto started = test::SimulatedMember::start(disk, storage, std::move(setup));
  ASSERT_TRUE(started) << started.error().message;
  test::SimulatedMember& member = **started;
  for (int i = 0; i < 2000; ++i) {
    PutRequest request;
    request.set_key(key_of(i));
    member.submit<PutRequest, PutResponse>(request);
  }
  ASSERT_TRUE(member.step());
  std::vector<std::shared_ptr<test::Ticket<RangeRequest, RangeResponse>>> readers;
  for (int i = 0; i < 20; ++i) {
    readers.push_back(member.submit<RangeRequest, RangeResponse>(everything()));
  }
  ASSERT_TRUE(member.step());
  for (const auto& reader : readers) {
    ASSERT_TRUE(reader->acknowledged());
    EXPECT_EQ(reader->response.kvs_size(), 2000);
    EXPECT_EQ(reader->response.header().revision(), 2001);
    EXPECT_EQ(reader->response.header().member_id(),
              readers.front()->response.header().member_id());
  }
}

// A call of process() makes one step for one of the ten readers, so a put in between is answered
// long before them.
TEST(LongReads, DoNotHoldUpAWrite) {
  test::SimulatedDisk disk;
  test::MemoryStorage storage;
  auto started = test::SimulatedMember::start(disk, storage, {});
  ASSERT_TRUE(started) << started.error().message;
  test::SimulatedMember& member = **started;
  for (int i = 0; i < 3000; ++i) {
    member.submit<PutRequest, PutResponse>([&] {
      PutRequest request;
      request.set_key(key_of(i));
      return request;
    }());
  }
  ASSERT_TRUE(member.step());
  std::vector<std::shared_ptr<test::Ticket<RangeRequest, RangeResponse>>> readers;
  RangeRequest request = everything();
  request.set_serializable(true);
  for (int i = 0; i < 10; ++i) {
    readers.push_back(member.submit<RangeRequest, RangeResponse>(request));
    EXPECT_FALSE(readers.back()->answered);
  }
  PutRequest put;
  put.set_key(key_of(2999));
  put.set_value("new");
  const auto write = member.submit<PutRequest, PutResponse>(put);
  ASSERT_TRUE(member.step());
  EXPECT_TRUE(write->acknowledged());
  for (const auto& reader : readers) {
    ASSERT_TRUE(reader->acknowledged());
    ASSERT_EQ(reader->response.kvs_size(), 3000);
    // The read must show the state at its beginning, not at its end.
    EXPECT_EQ(reader->response.kvs(2999).value(), "");
    EXPECT_EQ(reader->response.header().revision(), 3001);
  }
}

}  // namespace
}  // namespace conclave::replica
