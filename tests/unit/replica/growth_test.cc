// A follower whose store commits more slowly than the cluster writes, or not at all for a while.
#include <cstdint>
#include <string>
#include <utility>

#include "tests/unit/replica/one_of_three_fixture.h"

namespace conclave::replica {
namespace {

constexpr std::uint64_t kBytesMax = 64 << 10;

class GrowthTest : public OneOfThreeTest {
 protected:
  void SetUp() override {
    Options options = options_of_first();
    options.max_uncommitted_bytes = kBytesMax;
    options.kept_log_bytes = kBytesMax / 2;
    options.batch_bytes = kBytesMax / 4;
    start(std::move(options));
  }

  struct Put {
    raft::Term term = 2;
    std::size_t bytes = 1024;
    bool is_committed = true;
  };
  // Leader 2 sends the next entry.
  void follow(const Put& put) {
    Proposal proposal;
    proposal.set_version(kProposalVersion);
    proposal.mutable_put()->set_key("k");
    proposal.mutable_put()->set_value(std::string(put.bytes, 'v'));
    const raft::Log& log = replica_->raft().log();
    receive({.kind = raft::MessageKind::append,
             .from = 2,
             .term = put.term,
             .log_index = log.last_index(),
             .log_term = log.last_term(),
             .entries = {{.term = put.term,
                          .index = log.last_index() + 1,
                          .payload = proposal.SerializeAsString()}},
             .commit = log.last_index() + (put.is_committed ? 1 : 0)},
            kStart);
    process();
  }
  // The log is written at once, and the store as slowly as the test says.
  void process() {
    for (bool goes_on = true; goes_on;) {
      ASSERT_TRUE(replica_->process(kStart));
      Output output = replica_->take_output();
      goes_on = !output.log_writes.empty();
      for (const auto& write : output.log_writes) replica_->log_persisted(write.ready_number);
      if (output.batch != nullptr) batch_ = std::move(output.batch);
    }
  }
  void commit_all() {
    while (batch_ != nullptr) {
      ASSERT_TRUE(storage_.commit(*std::exchange(batch_, nullptr)));
      replica_->batch_committed(0, 0);
      replica_->flush();
      process();
    }
  }
  std::uint64_t bytes_in_memory() const {
    return replica_->state().store().uncommitted_bytes() + replica_->raft().log().payload_bytes();
  }

  std::shared_ptr<const mvcc::Batch> batch_;
};

TEST_F(GrowthTest, AFollowerTakesNoMoreEntriesThanMemoryAllows) {
  for (int i = 0; i < 1000; ++i) follow({});
  EXPECT_LT(bytes_in_memory(), 4 * kBytesMax);
  const raft::Index before = replica_->state().applied_index();
  commit_all();
  follow({});
  EXPECT_EQ(replica_->state().applied_index(), before + 1);
}

TEST_F(GrowthTest, AnUncommittedEntryThatFillsTheMemoryDoesNotBlockTheNextTerm) {
  follow({});
  const raft::Index before = replica_->state().applied_index();
  follow({.bytes = 2 * kBytesMax, .is_committed = false});
  commit_all();
  follow({.term = 3});
  EXPECT_EQ(replica_->state().applied_index(), before + 2);
}

}  // namespace
}  // namespace conclave::replica
