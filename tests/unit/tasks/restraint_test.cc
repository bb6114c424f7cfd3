#include "conclave/tasks/restraint.h"

#include <chrono>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/session/fields.h"

namespace conclave::tasks {
namespace {

HolderInfo process(std::string host, std::int64_t pid) {
  return {.label = "", .host = std::move(host), .pid = pid};
}

class Restrained : public ::testing::Test {
 protected:
  // The first of the other workers runs a task if `is_busy`.
  void look(const std::vector<HolderInfo>& others, bool is_busy, const std::string& due = "first") {
    workers_ = {{.value = process("a", 1).encode()}};
    for (const HolderInfo& other : others) workers_.push_back({.value = other.encode()});
    Record running{.slot = "slot", .worker = is_busy ? others.front() : process("a", 1)};
    restraint_.look(std::vector{KeyValue{.value = session::encode_record(running)}}, due, now_);
  }
  bool leaves(std::vector<std::string> failed_by, Duration overdue = {}) const {
    const Record retry{.place = "retry/0000000000000010/order", .failed_by = std::move(failed_by)};
    return restraint_.leaves(retry, workers_, now_, retry.due_ms() + overdue / 1ms);
  }
  void fail(int times) {
    for (int i = 0; i < times; ++i) restraint_.on_end(/*has_failed=*/true, now_);
  }

  Instant now_ = Instant() + 1h;
  Restraint restraint_{"a:1", 5s};
  std::vector<KeyValue> workers_;
};

TEST_F(Restrained, ThePauseGrowsAndIsLongOnlyWhileAnotherWorkerIsBusy) {
  look({process("b", 1)}, /*is_busy=*/true);
  fail(2);
  for (const Duration pause : {0ms, 250ms, 500ms, 1000ms, 2000ms}) {
    EXPECT_EQ(restraint_.pause_left(workers_, now_), pause);
    fail(1);
  }
  fail(100);
  EXPECT_EQ(restraint_.pause_left(workers_, now_), 5min);
  EXPECT_EQ(restraint_.pause_left(workers_, now_ + 3s), -2s);
  restraint_.on_end(/*has_failed=*/false, now_);
  EXPECT_EQ(restraint_.pause_left(workers_, now_), 0s);
}

TEST_F(Restrained, ALoneWorkerPausesOnlyUntilOthersCouldHaveStarted) {
  look({}, /*is_busy=*/false);
  fail(2);
  for (const Duration pause : {0ms, 250ms, 500ms, 1000ms, 0ms, 0ms}) {
    EXPECT_EQ(restraint_.pause_left(workers_, now_), pause);
    fail(1);
  }
  look({process("a", 2)}, /*is_busy=*/false);
  EXPECT_EQ(restraint_.pause_left(workers_, now_), 1s);
}

TEST_F(Restrained, ARetryGoesToAnotherMachineFirstAndThenToAnotherProcess) {
  look({process("a", 2), process("b", 1)}, /*is_busy=*/false);
  EXPECT_TRUE(leaves({"a:2"}));
  EXPECT_FALSE(leaves({"b:1"}));
  EXPECT_FALSE(leaves({"a:2", "b:1"}));
  EXPECT_TRUE(leaves({"a:1", "b:1"}));
  EXPECT_FALSE(leaves({"a:1", "a:2", "b:1"}));
  look({}, /*is_busy=*/false);
  EXPECT_FALSE(leaves({"a:1"}));
}

TEST_F(Restrained, ARetryIsLeftForALimitedTime) {
  look({process("b", 1)}, /*is_busy=*/false);
  now_ += 2s;
  look({process("b", 1)}, /*is_busy=*/false);
  EXPECT_FALSE(leaves({"a:1"}));
  look({process("b", 1)}, /*is_busy=*/false, "second");
  EXPECT_TRUE(leaves({"a:1"}));
  now_ += 2s;
  look({process("b", 1)}, /*is_busy=*/true);
  EXPECT_TRUE(leaves({"a:1"}, 59s));
  EXPECT_FALSE(leaves({"a:1"}, 1min));
  fail(100);
  EXPECT_TRUE(leaves({"a:1"}, 34h));
  EXPECT_FALSE(leaves({"a:1"}, 35h));
}

}  // namespace
}  // namespace conclave::tasks
