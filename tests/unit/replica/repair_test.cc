#include <memory>
#include <optional>
#include <string>
#include <utility>

#include <gtest/gtest.h>

#include "conclave/replica/replica.h"

#include "tests/support/simulated/memory_storage.h"

namespace conclave::replica {
namespace {

constexpr Instant kStart{std::chrono::hours(1)};

Member named_member(std::uint64_t id) {
  return {id, "n" + std::to_string(id), {"http://n" + std::to_string(id)}, {}, false, 100 + id};
}

enum class Past { none, repairs, has_committed };

std::unique_ptr<Replica> start(const test::MemoryStorage& storage, Past past,
                               raft::LogPosition previous = {}) {
  Options options;
  options.self = named_member(1);
  options.initial_members = {named_member(1), named_member(2), named_member(3)};
  options.incarnation = 9;
  options.repairs = past == Past::repairs;
  Replica::Recovered recovered;
  recovered.previous = past == Past::repairs ? previous : raft::LogPosition{1, 1};
  if (past == Past::has_committed) {
    recovered.entries = {{.term = 1, .index = 2, .payload = {}}};
    recovered.hard_state = {.term = 1, .commit = 2};
  }
  auto replica =
      Replica::create(std::move(options), storage, std::move(recovered), Random(1), kStart);
  return std::move(*replica);
}

// The heartbeat of a leader that has an acknowledgement of this member up to `commit`.
raft::Message heartbeat(raft::Index commit) {
  return {.kind = raft::MessageKind::heartbeat, .from = 2, .to = 1, .term = 3, .commit = commit};
}

TEST(RepairTest, MemberThatRepairsItselfTellsALeaderThatReliesOnItsLog) {
  test::MemoryStorage storage;
  const auto replica = start(storage, Past::repairs);
  replica->receive(2, 102, heartbeat(50), kStart);
  ASSERT_TRUE(replica->process(kStart));
  EXPECT_EQ(replica->raft().log().committed(), 0U);
  int told = 0;
  for (const auto& message : replica->take_output().to_peers) {
    told += message.to == 2 && std::holds_alternative<LogLost>(message.content) ? 1 : 0;
  }
  EXPECT_EQ(told, 1);
}

// The member was restarted after it had received a snapshot.
TEST(RepairTest, MemberCountsAgainOnceItHasAppliedAnEntryOfItsOwn) {
  test::MemoryStorage storage;
  StateMachine snapshot(storage);
  ASSERT_TRUE(snapshot.load());
  snapshot.begin(Membership({named_member(1), named_member(2), named_member(3)}), 1, 1);
  ASSERT_TRUE(storage.commit(*snapshot.take_batch()));
  const auto replica = start(storage, Past::repairs, {1, 1});

  // The proposal that this member forwards to its leader.
  std::optional<std::string> proposed;
  const auto append = [&](const std::string& payload) {
    const raft::Index last = replica->raft().log().last_index();
    raft::Message message{.kind = raft::MessageKind::append,
                          .from = 2,
                          .to = 1,
                          .term = 3,
                          .log_index = last,
                          .log_term = *replica->raft().log().term_at(last),
                          .commit = last + 1};
    message.entries.push_back({.term = 3, .index = last + 1, .payload = payload});
    replica->receive(2, 102, std::move(message), kStart);
    for (int turn = 0; turn < 4; ++turn) {
      ASSERT_TRUE(replica->process(kStart));
      const Output output = replica->take_output();
      for (const auto& sent : output.to_peers) {
        const auto* forward = std::get_if<Forward>(&sent.content);
        if (forward != nullptr) proposed = forward->proposal;
      }
      for (const auto& write : output.log_writes) replica->log_persisted(write.ready_number);
    }
  };
  append("");
  EXPECT_EQ(replica->state().applied_index(), 2U) << "all that is committed";
  EXPECT_FALSE(replica->is_repaired());
  ASSERT_TRUE(proposed);
  append(*proposed);
  EXPECT_TRUE(replica->is_repaired());
}

TEST(RepairTest, MemberThatLostItsLogUnnoticedStops) {
  test::MemoryStorage storage;
  const auto replica = start(storage, Past::none);
  ASSERT_TRUE(replica->process(kStart));
  replica->receive(2, 102, heartbeat(50), kStart);
  const Result<void> processed = replica->process(kStart);
  ASSERT_FALSE(processed);
  EXPECT_EQ(processed.error().code, Errc::corrupt);
}

// A single one may be left over from a former cluster with the same ids, but not most of them.
TEST(RepairTest, MemberThatMostOthersDismissStops) {
  test::MemoryStorage storage;
  const auto replica = start(storage, Past::has_committed);
  replica->dismiss(2, "two says so");
  replica->dismiss(2, "two says so");
  replica->dismiss(7, "a stranger says so");
  replica->accept(2);
  replica->dismiss(3, "three says so");
  replica->accept(3);
  replica->dismiss(2, "two says so again");
  EXPECT_TRUE(replica->process(kStart));
  replica->dismiss(3, "three says so");
  const Result<void> processed = replica->process(kStart);
  ASSERT_FALSE(processed);
  EXPECT_EQ(processed.error(), (Error{Errc::refused, "three says so"}));
}

TEST(RepairTest, OneWitnessWithTheRecordedDataDirectoryBanishesAMember) {
  test::MemoryStorage storage;
  const auto replica = start(storage, Past::has_committed);
  replica->dismiss(7, "a stranger says so", 107);
  replica->dismiss(2, "another directory says so", 999);
  EXPECT_TRUE(replica->process(kStart));
  replica->dismiss(2, "two says so", 102);
  EXPECT_FALSE(replica->process(kStart));
  EXPECT_TRUE(replica->is_banished());
}

// Two members that have lost their data must not found a new cluster while the third is still
// there.
TEST(RepairTest, FounderThatHasFoundedNothingStopsWhenOneDismissesIt) {
  test::MemoryStorage storage;
  const auto replica = start(storage, Past::none);
  replica->dismiss(7, "a stranger says so");
  EXPECT_TRUE(replica->process(kStart));
  replica->dismiss(2, "two says so");
  EXPECT_FALSE(replica->process(kStart));
}

// The member does not know the others yet.
TEST(RepairTest, MemberThatHasNothingYetStopsWhenOneDismissesIt) {
  test::MemoryStorage storage;
  const auto replica = start(storage, Past::repairs);
  replica->dismiss(2, "two says so");
  EXPECT_FALSE(replica->process(kStart));
}

}  // namespace
}  // namespace conclave::replica
