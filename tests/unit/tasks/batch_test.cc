#include <chrono>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <gmock/gmock.h>

#include "conclave/base/text/utf8.h"
#include "conclave/tasks/entries.h"

#include "tests/unit/tasks/tasks_fixture.h"

namespace conclave {
namespace {

using namespace std::chrono_literals;
using test::TaskHost;
using ::testing::ElementsAre;
using ::testing::EndsWith;

class Batch : public test::TasksFixture {
 protected:
  void finish(int count) {
    TaskHost host(store_);
    for (int i = 0; i < count; ++i) ASSERT_TRUE(host.take().finish());
  }
  void write(Op op) { ASSERT_TRUE(session::commit(store_, {.success = {std::move(op)}})); }

  const tasks::Keys keys_{"q"};
};

TEST_F(Batch, TheSameIdsCountAgainInTheNextBatch) {
  for (int run = 0; run < 3; ++run) {
    add(numbered(70));
    EXPECT_EQ(status().finished, 0);
    finish(10);
    EXPECT_EQ(status().finished, 10);
    drain();
    EXPECT_EQ(status().finished, 70);
  }
}

TEST_F(Batch, StaysOpenWhileATaskIsWaitingRunningOrAwaitingARetry) {
  add(numbered(2));
  finish(1);
  add({{"while one waits"}});
  finish(1);
  TaskHost host(store_, {.retry_pause = 1h});
  Task task = host.take();
  add({{"while one runs"}});
  finish(1);
  ASSERT_TRUE(task.fail("no"));
  add({{"while one pauses"}});
  EXPECT_EQ(status().finished, 3);
}

TEST_F(Batch, FailedTasksDoNotKeepABatchOpen) {
  add(numbered(2));
  finish(1);
  ASSERT_TRUE(TaskHost(store_, {.retries = 0}).take().fail("no"));
  add({{"next"}});
  EXPECT_EQ(status().finished, 0);
  ASSERT_TRUE(queue_.retry("t1"));
  drain();
  EXPECT_EQ(status().finished, 2);
}

TEST_F(Batch, SkippedIdsDoNotCountTowardsABatch) {
  add(numbered(40));
  drain();
  ASSERT_FALSE(queue_.add(numbered(40), {.skip_done = true}).error);
  EXPECT_EQ(status().finished, 40);
  ASSERT_FALSE(queue_.add(numbered(45), {.skip_done = true}).error);
  finish(2);
  EXPECT_EQ(status().finished, 2);
}

TEST_F(Batch, RemovedTasksDoNotCountAsFinished) {
  add(numbered(250));
  finish(3);
  ASSERT_TRUE(queue_.remove("t9"));
  EXPECT_EQ(status().finished, 3);
  EXPECT_EQ(queue_.clear().value(), 246);
  EXPECT_EQ(status().finished, 3);
  add({{"next"}});
  EXPECT_EQ(status().finished, 0);
}

TEST_F(Batch, FinishedCountIsExactWithConcurrentAddsAndRemovals) {
  {
    std::vector<std::jthread> producers(8);
    for (std::size_t i = 0; i < producers.size(); ++i) {
      producers[i] = std::jthread([this, i] {
        for (const NewTask& task : numbered(60)) add({{task.id + "-" + std::to_string(i)}});
      });
    }
  }
  std::vector<std::string> finished;
  std::jthread worker([&] {
    TaskHost host(store_);
    while (Result<Task> task = host.worker.take({.until_empty = true})) {
      if (task->finish()) finished.push_back(task->id());
    }
  });
  ASSERT_TRUE(test::wait_until([&] { return status().finished > 0; }));
  const std::int64_t removed = queue_.clear().value();
  worker.join();
  EXPECT_EQ(status().finished, std::ssize(finished));
  EXPECT_EQ(removed + std::ssize(finished), 480);
}

TEST_F(Batch, FinishedCountIsUnknownUntilTheNextBatchIfAProducerKeepsNoCount) {
  add(numbered(3));
  write(Put{keys_.tail(), ""});
  EXPECT_EQ(status().finished, std::nullopt);
  drain();
  add(numbered(3));
  finish(1);
  EXPECT_EQ(status().finished, 1);
}

TEST_F(Batch, FinishedCountIsUnknownUntilTheNextBatchAfterClearingOnAFullStore) {
  add(numbered(40));
  store_.set_full(true);
  EXPECT_EQ(queue_.clear().value(), 40);
  store_.set_full(false);
  EXPECT_EQ(status().finished, std::nullopt);
  add(numbered(3));
  EXPECT_EQ(status().finished, 0);
}

TEST_F(Batch, ListAllReturnsEveryTaskInOrderAcrossPages) {
  add(numbered(4100));
  const std::vector<TaskInfo> all = queue_.list_all(TaskState::waiting).value();
  ASSERT_EQ(all.size(), 4100);
  for (std::size_t i = 0; i < all.size(); ++i) ASSERT_EQ(all[i].id, "t" + std::to_string(i));
}

TEST_F(Batch, ListsEachFinishedIdOnce) {
  for (int run = 0; run < 2; ++run) {
    add({{"b"}, {"a/%"}});
    drain();
    store_.expire(read(keys_.timer()).kvs.at(0).lease);
  }
  EXPECT_THAT(queue_.done_ids().value(), ElementsAre("a/%", "b"));
  EXPECT_TRUE(queue_.is_done("b").value());
  EXPECT_FALSE(queue_.is_done("a").value());
}

using Output = Batch;

TEST_F(Output, LongOutputKeepsItsTailAsValidUtf8) {
  add({{"a"}});
  std::string log;
  for (int i = 0; i < 5000; ++i) log += "€";
  ASSERT_TRUE(TaskHost(store_).take().fail_with_output("bad", log + "\xff end"));
  const std::string output = queue_.details("a").value().output;
  EXPECT_THAT(output, EndsWith("€\xef\xbf\xbd end"));
  EXPECT_TRUE(is_utf8(output));
  EXPECT_NEAR(output.size(), Task::kOutputMax - 1, 1);
}

TEST_F(Output, IsKeptOnlyForTheLastFailureAndDeletedWhenTheTaskFinishes) {
  add({{"a"}});
  TaskHost host(store_, {.retries = 9, .retry_pause = 0ms});
  ASSERT_TRUE(host.take().fail_with_output("first", "log"));
  Task second = host.take();
  EXPECT_EQ(queue_.details("a").value().output, "log");
  ASSERT_TRUE(second.fail("second"));
  EXPECT_EQ(read(keys_.output()).count, 0);
  ASSERT_TRUE(host.take().fail_with_output("third", "log"));
  ASSERT_TRUE(host.take().finish());
  EXPECT_EQ(read(keys_.output()).count, 0);
}

TEST_F(Output, IsHiddenAfterAWorkerDiesAndRemovedWithItsTask) {
  add({{"a"}});
  TaskHost host(store_, {.retry_pause = 0ms});
  ASSERT_TRUE(host.take().fail_with_output("first", "log"));
  static_cast<void>(host.take());
  const Task after_death = host.take();
  EXPECT_EQ(queue_.details("a").value().output, "");
  ASSERT_TRUE(queue_.remove("a"));
  EXPECT_EQ(read(keys_.output()).count, 0);
}

TEST_F(Output, StaleOutputOfAnOlderVersionIsHiddenAndCleanedUp) {
  add({{"kept"}, {"added again"}});
  ASSERT_TRUE(TaskHost(store_).take().fail_with_output("bad", "log"));
  write(Put{keys_.output("added again"), "stale"});
  write(Put{keys_.output("finished"), "stale"});
  EXPECT_EQ(queue_.details("added again").value().output, "");
  ASSERT_TRUE(queue_.remove_stale_output());
  EXPECT_EQ(read(keys_.output()).count, 1);
  EXPECT_EQ(queue_.details("kept").value().output, "log");
}

using PutBack = Batch;

TEST_F(PutBack, TasksPutBackRepeatedlyYieldToAllOtherTasks) {
  add({{"x"}, {"y"}, {"a"}, {"b"}});
  TaskHost host(store_, {.retries = 0});
  std::vector<std::string> finished;
  int put_backs_before_first = 0;
  for (int turn = 0; turn < 200 && finished.size() < 3; ++turn) {
    Task task = host.take();
    EXPECT_EQ(task.attempt(), 1);
    if (task.id() >= "x") {
      put_backs_before_first += finished.empty() ? 1 : 0;
      ASSERT_TRUE(task.put_back());
      continue;
    }
    finished.push_back(task.id());
    ASSERT_TRUE(task.finish());
    if (finished.size() == 2) add({{"later"}});
  }
  EXPECT_THAT(finished, ElementsAre("a", "b", "later"));
  EXPECT_GE(put_backs_before_first, 2 * tasks::kQuickRequeuesToYield);
  EXPECT_THAT(drain(), ::testing::UnorderedElementsAre("x", "y"));
}

TEST_F(PutBack, DoesNotMakeFinishedIdsExpireSooner) {
  add({{"a"}});
  TaskHost host(store_);
  for (int turn = 0; turn < 20; ++turn) ASSERT_TRUE(host.take().put_back());
  EXPECT_EQ(read(keys_.head()).kvs.at(0).version, 1);
}

TEST_F(PutBack, ATaskThatHasRunForAWhileStillGoesFirst) {
  add({{"a"}, {"b"}});
  TaskHost host(store_);
  for (int turn = 1; turn < 2 * tasks::kQuickRequeuesToYield; ++turn) {
    Task task = host.take();
    ASSERT_EQ(task.id(), "a");
    if (turn == tasks::kQuickRequeuesToYield) std::this_thread::sleep_for(tasks::kQuickRequeue);
    ASSERT_TRUE(task.put_back());
  }
  EXPECT_EQ(host.take().id(), "a");
}

}  // namespace
}  // namespace conclave
