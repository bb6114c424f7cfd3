#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/replica/replica.h"

#include "tests/support/simulated/memory_storage.h"

namespace conclave::replica {

// Member 1 of a new cluster of three. The test plays the other two.
class OneOfThreeTest : public testing::Test {
 protected:
  static constexpr Instant kStart{std::chrono::hours(1)};

  static Options options_of_first() {
    Options options;
    options.self = member(1);
    options.initial_members = {member(1), member(2), member(3)};
    options.incarnation = 9;
    return options;
  }
  void SetUp() override { start(options_of_first()); }
  void start(Options options) {
    Replica::Recovered recovered;
    recovered.previous = {1, 1};
    auto replica =
        Replica::create(std::move(options), storage_, std::move(recovered), Random(1), kStart);
    ASSERT_TRUE(replica) << replica.error().message;
    replica_ = *std::move(replica);
  }

  // Delivers a message from the member that it names to this one.
  void receive(raft::Message message, Instant now) {
    message.to = 1;
    const raft::NodeId from = message.from;
    replica_->receive(from, data_incarnation_of(from), std::move(message), now);
  }

  test::MemoryStorage storage_;
  std::unique_ptr<Replica> replica_;

 private:
  static std::uint64_t data_incarnation_of(std::uint64_t id) { return 100 + id; }
  static Member member(std::uint64_t id) {
    const std::string name = "n" + std::to_string(id);
    return {id, name, {"http://" + name}, {}, false, data_incarnation_of(id)};
  }
};

// The same member while it follows member 2.
class FollowerOfThreeTest : public OneOfThreeTest {
 protected:
  // The forwards that the member sends within `time`, while the leader is there.
  std::vector<Forward> sent_after(Duration time) {
    std::vector<Forward> sent;
    for (const Instant end = now_ + time; now_ <= end; now_ += std::chrono::milliseconds(100)) {
      receive({.kind = raft::MessageKind::heartbeat, .from = 2, .term = 3}, now_);
      replica_->tick(now_);
      EXPECT_TRUE(replica_->process(now_));
      for (auto& message : replica_->take_output().to_peers) {
        auto* forward = std::get_if<Forward>(&message.content);
        if (forward == nullptr) continue;
        EXPECT_EQ(message.to, 2U);
        sent.push_back(std::move(*forward));
      }
    }
    return sent;
  }

  Instant now_ = kStart;
};

}  // namespace conclave::replica
