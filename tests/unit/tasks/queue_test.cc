#include <string>
#include <thread>
#include <vector>

#include <gmock/gmock.h>

#include "conclave/tasks/search.h"

#include "tests/support/completion.h"
#include "tests/unit/tasks/tasks_fixture.h"

namespace conclave {
namespace {

using namespace std::chrono_literals;
using test::TaskHost;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using Queue = test::TasksFixture;

TEST_F(Queue, AddingAnAlreadyQueuedIdChangesNothing) {
  EXPECT_EQ(queue_.add("a/b", "first").value(), AddOutcome::added);
  EXPECT_THAT(
      queue_.add({{"a/b", "first"}, {"c"}, {"c"}}).outcomes,
      ElementsAre(AddOutcome::already_queued, AddOutcome::added, AddOutcome::already_queued));
  EXPECT_EQ(queue_.payload("a/b").value(), "first");
  EXPECT_THAT(drain(), ElementsAre("a/b", "c"));
}

TEST_F(Queue, AnIdWithAnotherPayloadIsAConflictAndTheOtherTasksAreAdded) {
  add({{"a", "720p"}});
  for (const bool skip_done : {false, true}) {
    std::vector<NewTask> tasks = numbered(40);
    tasks.insert(tasks.begin(), {{"a", "1080p"}, {"a"}, {"b", "x"}, {"b", "y"}});
    tasks.push_back({"t0", "late"});
    const AddReport report = queue_.add(tasks, {.skip_done = skip_done});
    EXPECT_EQ(report.error.value().code, Errc::mismatch);
    EXPECT_THAT(report.error.value().message, HasSubstr(R"(: "a", "a", "b", "t0";)"));
    EXPECT_EQ(report.count(AddOutcome::conflict), 4);
    EXPECT_EQ(report.count(skip_done ? AddOutcome::already_queued : AddOutcome::added), 41);
  }
  EXPECT_EQ(queue_.add("a", "1080p").error().code, Errc::mismatch);
  EXPECT_EQ(queue_.payload("a").value(), "720p");
}

TEST_F(Queue, AFinishedIdRunsAgainUnlessItIsSkipped) {
  add({{"a"}});
  drain();
  EXPECT_EQ(queue_.add("a", "", {.skip_done = true}).value(), AddOutcome::recently_done);
  EXPECT_EQ(queue_.add("a", "").value(), AddOutcome::added);
}

TEST_F(Queue, FinishedIdsAreForgottenAfterTwoGenerations) {
  add({{"a"}});
  drain();
  for (const std::int64_t remembered : {1, 0}) {
    store_.expire(read("+tasks/q/state/timer").kvs.at(0).lease);
    drain();
    EXPECT_EQ(status().done, remembered);
  }
}

TEST_F(Queue, AGenerationOfFinishedIdsAlsoEndsAtItsSizeLimit) {
  add(numbered(3));
  drain();
  for (const auto& [bound, kind] : {std::pair{4, tasks::SearchResult::Kind::read_again},
                                    std::pair{3, tasks::SearchResult::Kind::tidy}}) {
    tasks::Hints hints;
    tasks::Search search(tasks::Keys("q"), hints, {.tasks = bound});
    EXPECT_EQ(search.read(session::commit(store_, search.request(5)).value(), 5).kind, kind);
  }
}

TEST_F(Queue, BadInputAddsNothing) {
  const AddReport large = queue_.add({{"a"}, {"b", std::string(Task::kPayloadMax + 1, 'x')}});
  EXPECT_THAT(large.error.value().message, HasSubstr("the limit is 65536; nothing was added"));
  EXPECT_EQ(large.count(AddOutcome::not_added), 2);
  EXPECT_EQ(queue_.add("a\n", "").error().code, Errc::invalid_argument);
  EXPECT_EQ(TaskQueue(store_, "").status().error().code, Errc::invalid_argument);
  EXPECT_FALSE(status().exists);
}

TEST_F(Queue, TheBacklogLimitHoldsWithConcurrentProducers) {
  {
    std::vector<std::jthread> producers(8);
    for (std::size_t i = 0; i < producers.size(); ++i) {
      producers[i] = std::jthread([this, i] {
        std::vector<NewTask> tasks = numbered(100);
        for (NewTask& task : tasks) task.id += "-" + std::to_string(i);
        static_cast<void>(queue_.add(tasks, {.max_backlog = 333}));
      });
    }
  }
  EXPECT_EQ(status().waiting, 333);
  const AddReport report = queue_.add(numbered(3), {.max_backlog = 335});
  EXPECT_EQ(report.error.value().code, Errc::resource_exhausted);
  EXPECT_THAT(report.error.value().message,
              HasSubstr("limit of 335 tasks; 2 of 3 tasks were added"));
  EXPECT_EQ(drain().size(), 335);
}

TEST_F(Queue, ALostAnswerAddsNothingTwice) {
  lossy_.lose_answers("+tasks/q/task/");
  EXPECT_EQ(TaskQueue(lossy_, "q").add("a", "").value(), AddOutcome::added);
  EXPECT_EQ(lossy_.writes_sent(), 1);
}

TEST_F(Queue, ALateRequestDoesNotBringAFinishedTaskBack) {
  lossy_.delay_next("+tasks/q/task/");
  EXPECT_EQ(TaskQueue(lossy_, "q").add("a", "").value(), AddOutcome::added);
  drain();
  lossy_.deliver_delayed();
  EXPECT_EQ(status().waiting, 0);
}

TEST_F(Queue, ATaskOfASlowProducerIsFoundBehindTheHead) {
  lossy_.delay_next("+tasks/q/task/");
  EXPECT_EQ(TaskQueue(lossy_, "q").add("slow", "", {.timeout = 90ms}).error().code,
            Errc::unknown_outcome);
  // These may pick the slow producer's receipt, which would refuse its write.
  add({{"a"}});
  add({{"b"}});
  drain();
  ASSERT_TRUE(
      session::commit(store_, {.success = {Delete{"+tasks/q/receipt/", "+tasks/q/receipt0"}}}));
  lossy_.deliver_delayed();
  EXPECT_THAT(drain(), ElementsAre("slow"));
}

TEST_F(Queue, TasksKeepTheirOrderWhenTasksBetweenThemAreRemoved) {
  for (const NewTask& task : numbered(100)) add({task});
  for (int i = 1; i < 99; ++i) ASSERT_TRUE(queue_.remove("t" + std::to_string(i)));
  EXPECT_THAT(drain(), ElementsAre("t0", "t99"));
}

TEST_F(Queue, CopyingTheKeysWithNewRevisionsLosesNoTask) {
  for (const NewTask& task : numbered(50)) add({task});
  for (const KeyValue& kv : read("+tasks/q/").kvs) {
    ASSERT_TRUE(session::commit(store_, {.success = {Delete{kv.key}}}));
    ASSERT_TRUE(session::commit(store_, {.success = {Put{kv.key, kv.value}}}));
  }
  add({{"new"}});
  EXPECT_EQ(drain().size(), 51);
}

TEST_F(Queue, AnOperatorListsRetriesAndRemoves) {
  add(numbered(250));
  const std::vector<TaskInfo> page = queue_.list(TaskState::waiting, 2).value();
  EXPECT_EQ(queue_.list(TaskState::waiting, 1, page.at(1).position).value().at(0).id, "t2");
  {
    TaskHost host(store_, {.retries = 0, .retry_pause = 0ms, .label = "blue"});
    for (int i = 0; i < 120; ++i) ASSERT_TRUE(host.take().fail("no disk"));
    const Task running = host.take();
    EXPECT_EQ(queue_.find("t120").value().worker.label, "blue");
    EXPECT_EQ(queue_.retry("t120").error().code, Errc::refused);
    EXPECT_EQ(queue_.remove_queue().error().code, Errc::refused);
  }
  EXPECT_TRUE(queue_.find("t120").value().is_abandoned);
  EXPECT_TRUE(queue_.list(TaskState::running).value().at(0).is_abandoned);
  EXPECT_EQ(queue_.find("t0").value().reason, "no disk");
  EXPECT_TRUE(queue_.retry("t0"));
  EXPECT_EQ(queue_.retry_failed().value(), 119);
  EXPECT_EQ(queue_.find("t1").value().attempts, 0);
  EXPECT_EQ(queue_.remove_all(TaskState::retrying).value(), 120);
  EXPECT_EQ(queue_.remove_all(TaskState::waiting).value(), 129);
  EXPECT_TRUE(queue_.remove("t120"));
  EXPECT_EQ(queue_.remove("t120").error().code, Errc::not_found);
  EXPECT_TRUE(queue_.remove_queue());
  EXPECT_EQ(read("+tasks/").count, 0);
}

TEST_F(Queue, QueueNamesAreListedUnchanged) {
  for (const char* name : {"a", "a/b", "a0"}) ASSERT_TRUE(TaskQueue(store_, name).pause());
  EXPECT_THAT(TaskQueue::names(store_).value(), ::testing::UnorderedElementsAre("a", "a/b", "a0"));
}

TEST_F(Queue, WaitEndsWithTheLastTask) {
  test::Completion<AddReport> added;
  queue_.async_add(numbered(2), {},
                   [&](Result<AddReport> report) { added.set(*std::move(report)); });
  EXPECT_EQ(added.wait().count(AddOutcome::added), 2);
  EXPECT_EQ(queue_.wait({.deadline = store_.executor().now()}).error().code, Errc::timed_out);
  const std::jthread worker([this] { drain(); });
  EXPECT_EQ(queue_.wait().value().done, 2);
}

TEST_F(Queue, WaitDoesNotSucceedWithFailedTasksOrAMistypedName) {
  EXPECT_EQ(queue_.wait().error().code, Errc::not_found);
  add({});
  EXPECT_TRUE(queue_.wait()) << "an empty batch is done";
  add({{"a"}});
  TaskHost host(store_, {.retries = 0});
  ASSERT_TRUE(host.take().fail("broken"));
  EXPECT_EQ(queue_.wait().error().code, Errc::refused);
  ASSERT_TRUE(queue_.remove("a"));
  EXPECT_TRUE(queue_.wait());
}

TEST(TaskRecord, TheRetryPauseDoublesUpToAnHour) {
  const auto pause = [](std::int64_t attempts) {
    return tasks::Record{.attempts = attempts, .retry_pause = 5s}.pause();
  };
  EXPECT_EQ(pause(1), 5s);
  EXPECT_EQ(pause(3), 20s);
  EXPECT_EQ(pause(1000), 1h);
}

}  // namespace
}  // namespace conclave
