#include "conclave/replica/snapshots/snapshot.h"

#include <limits>

#include <gtest/gtest.h>

#include "conclave/replica/writes/state_machine.h"

#include "tests/support/simulated/memory_storage.h"
#include "tests/support/simulated/simulated_disk.h"
#include "tests/support/simulated/simulated_member.h"
#include "tests/support/whole_walks.h"

namespace conclave::replica {
namespace {

// A member with keys, history and leases, and the snapshot of its state.
class SnapshotTest : public ::testing::Test {
 protected:
  SnapshotTest() {
    auto started = test::SimulatedMember::start(disk_, storage_, {});
    CONCLAVE_CHECK(started, "the member starts");
    member_ = *std::move(started);
    etcdserverpb::LeaseGrantRequest grant;
    grant.set_id(7);
    grant.set_ttl(100);
    member_->call<etcdserverpb::LeaseGrantRequest, etcdserverpb::LeaseGrantResponse>(grant);
    for (int i = 0; i < 30; ++i) {
      member_->put("key" + std::to_string(i % 10), std::string(100000, 'x') + std::to_string(i), 7);
    }
    CONCLAVE_CHECK(member_->advance(std::chrono::seconds(1)), "everything is in the store");
  }

  std::string snapshot() {
    SnapshotWriter writer(member_->state().snapshot_state(11),
                          std::shared_ptr<const mvcc::Storage>(&storage_, [](const auto*) {}));
    std::string bytes;
    pieces_ = 0;
    while (true) {
      auto piece = writer.next();
      CONCLAVE_CHECK(piece, "the storage reads");
      if (!*piece) return bytes;
      bytes += **piece;
      ++pieces_;
    }
  }

  static std::uint32_t hash_of(const StateMachine& state) {
    return (*mvcc::whole::hash_kv(state.store(), 0)).hash();
  }

  test::SimulatedDisk disk_;
  test::MemoryStorage storage_;
  std::unique_ptr<test::SimulatedMember> member_;
  int pieces_ = 0;
};

TEST_F(SnapshotTest, RestoresTheSameState) {
  const std::string bytes = snapshot();
  EXPECT_GT(pieces_, 4) << "records come in several pieces";
  test::MemoryStorage copy;
  SnapshotReader reader(&copy);
  for (std::size_t i = 0; i < bytes.size(); i += 777) {
    ASSERT_TRUE(reader.add(std::string_view(bytes).substr(i, 777)));
  }
  ASSERT_TRUE(reader.finish());
  EXPECT_EQ(reader.head()->cluster_id(), 11U);
  EXPECT_EQ(reader.lease_count(), 1U);
  EXPECT_EQ(reader.record_count(), 30U);

  StateMachine state(copy);
  ASSERT_TRUE(state.load());
  EXPECT_EQ(state.applied_index(), member_->state().applied_index());
  EXPECT_EQ(state.applied_term(), member_->state().applied_term());
  EXPECT_EQ(state.store().current_revision(), member_->state().store().current_revision());
  EXPECT_EQ(hash_of(state), hash_of(member_->state()));
  EXPECT_EQ(state.membership().all(), member_->state().membership().all());
  const auto lease = state.lessor().time_to_live(7, true, state.cluster_time_ms());
  ASSERT_TRUE(lease);
  EXPECT_EQ(lease->keys.size(), 10U);
}

// Checks a member that starts a new cluster from the snapshot, and another one that gets its state
// from that member.
TEST_F(SnapshotTest, ANewClusterBeginsFarAboveItsRevisions) {
  const std::int64_t saved = member_->state().store().current_revision();
  test::MemoryStorage anew;
  SnapshotReader reader(&anew);
  ASSERT_TRUE(reader.add(snapshot()));
  Member member;
  member.id = 3;
  member.name = "c";
  ASSERT_TRUE(reader.begin_anew({Membership({member}).encode(), 1000}));
  ASSERT_TRUE(reader.finish());
  EXPECT_EQ(reader.head()->revision(), saved + 1000);

  StateMachine first(anew);
  ASSERT_TRUE(first.load());
  test::MemoryStorage copy;
  SnapshotReader of_first(&copy);
  SnapshotWriter writer(first.snapshot_state(12),
                        std::shared_ptr<const mvcc::Storage>(&anew, [](const auto*) {}));
  for (auto piece = writer.next(); piece && *piece; piece = writer.next()) {
    ASSERT_TRUE(of_first.add(**piece));
  }
  ASSERT_TRUE(of_first.finish());
  StateMachine second(copy);
  ASSERT_TRUE(second.load());

  for (StateMachine* state : {&first, &second}) {
    EXPECT_EQ(state->store().current_revision(), saved + 1000);
    EXPECT_EQ(state->store().compact_revision(), saved + 1000);
    EXPECT_EQ(state->store().events_from(saved + 1, 10, 1000).error(), api::Refusal::compacted);
    EXPECT_EQ(state->lessor().size(), 1U);
    ASSERT_EQ(state->membership().all().size(), 1U);
    EXPECT_EQ(state->membership().all()[0].name, "c");
    while (state->store().compaction_pending()) state->store().compaction_step(100);
    EXPECT_EQ(hash_of(*state), hash_of(first));
  }
}

TEST_F(SnapshotTest, RevisionsThatWouldOverflowAreRefused) {
  test::MemoryStorage anew;
  SnapshotReader reader(&anew);
  ASSERT_TRUE(reader.add(snapshot()));
  constexpr std::int64_t kMost = std::numeric_limits<std::int64_t>::max();
  EXPECT_EQ(reader.begin_anew({Membership().encode(), kMost}).error().code, Errc::invalid_argument);
}

TEST_F(SnapshotTest, DamageIsFoundAnywhere) {
  const std::string whole = snapshot();
  for (std::size_t place = 3; place < whole.size(); place += whole.size() / 40) {
    std::string bytes = whole;
    bytes[place] = static_cast<char>(bytes[place] ^ 4);
    SnapshotReader reader(nullptr);
    const Result<void> added = reader.add(bytes);
    EXPECT_FALSE(added && reader.finish()) << "a bit of byte " << place;
  }
}

TEST_F(SnapshotTest, AMissingEndIsFound) {
  const std::string whole = snapshot();
  for (const std::size_t size : {std::size_t{0}, whole.size() / 2, whole.size() - 1}) {
    SnapshotReader reader(nullptr);
    ASSERT_TRUE(reader.add(whole.substr(0, size)));
    EXPECT_EQ(reader.finish().error().code, Errc::corrupt) << size;
  }
  SnapshotReader longer(nullptr);
  EXPECT_FALSE(longer.add(whole + whole));
}

// The server puts a seal behind a snapshot that a client saves.
TEST_F(SnapshotTest, ASealIsNoPartOfIt) {
  const std::string whole = snapshot();
  const std::string zeros((512 - whole.size() % 512) % 512, '\0');
  const std::string hash(32, 'h');
  SnapshotReader sealed(nullptr);
  ASSERT_TRUE(sealed.add(whole + zeros.substr(0, 7)));
  ASSERT_TRUE(sealed.add(zeros.substr(7) + hash.substr(0, 9)));
  ASSERT_TRUE(sealed.add(hash.substr(9)));
  EXPECT_TRUE(sealed.finish());
  EXPECT_EQ(sealed.record_count(), 30U);
  for (const std::string& broken : {zeros + hash.substr(1), zeros + hash + "h", zeros, hash,
                                    std::string(zeros.size(), 'z') + hash}) {
    SnapshotReader reader(nullptr);
    const Result<void> added = reader.add(whole + broken);
    EXPECT_FALSE(added && reader.finish()) << broken.size();
  }
}

TEST_F(SnapshotTest, IsReadOnlyWhenTheStoreHasAllOfIt) {
  member_->hold_store(true);
  ASSERT_TRUE(member_->put("late", "1")->acknowledged());
  member_->replica().begin_snapshot();
  ASSERT_TRUE(member_->step());
  EXPECT_EQ(member_->snapshots_handed_out(), 0U);
  member_->hold_store(false);
  ASSERT_TRUE(member_->step());
  EXPECT_EQ(member_->snapshots_handed_out(), 1U);
}

}  // namespace
}  // namespace conclave::replica
