#include <future>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include <gmock/gmock.h>

#include "conclave/tasks/entries.h"

#include "tests/support/completion.h"
#include "tests/unit/tasks/tasks_fixture.h"

namespace conclave {
namespace {

using namespace std::chrono_literals;
using test::TaskHost;
using test::wait_until;
using ::testing::ElementsAre;

class Work : public test::TasksFixture {
 protected:
  // Returns once the worker is in the lock's queue.
  std::future<Result<Task>> take_later(TaskHost& host, const TakeOptions& options = {}) {
    const std::int64_t before = read("+tasks/q/lock/").count;
    auto task =
        std::async(std::launch::async, [&host, options] { return host.worker.take(options); });
    EXPECT_TRUE(wait_until([&] { return read("+tasks/q/lock/").count > before; }));
    return task;
  }
  static bool gets_lost(const Task& task) {
    return wait_until([&] { return task.lost().stop_requested(); }) && !task.valid();
  }
};

TEST_F(Work, FinishCommitsTheCallersTransactionAndDeletesTheTasksKeys) {
  add({{"a", "payload"}});
  TaskHost host(store_);
  Task task = host.take();
  EXPECT_EQ(task.payload(), "payload");
  EXPECT_EQ(task.attempt(), 1);
  EXPECT_TRUE(task.save_checkpoint("half"));
  EXPECT_EQ(task.finish({.compares = {exists("none")}}).error().code, Errc::mismatch);
  EXPECT_TRUE(task.valid());
  EXPECT_EQ(task.finish({.success = std::vector<Op>(120, Get{"x"})}).value().results.size(), 120);
  EXPECT_FALSE(task.valid());
  EXPECT_EQ(task.finish().error().code, Errc::not_held);
  EXPECT_FALSE(task.lost().stop_requested());
  for (const char* folder : {"task/", "payload/", "checkpoint/", "started/", "claim/", "lock/"}) {
    EXPECT_EQ(read(std::string("+tasks/q/") + folder).count, 0) << folder;
  }
}

TEST_F(Work, ATaskIsRetriedAtOnceAfterOneWorkerDeathAndDelayedAfterTwo) {
  add(numbered(2));
  TaskHost host(store_, {.retry_pause = 1h});
  ASSERT_TRUE(host.take().save_checkpoint("half"));
  {
    const Task second = host.take();
    EXPECT_EQ(second.id(), "t0");
    EXPECT_EQ(second.attempt(), 2);
    EXPECT_EQ(second.checkpoint(), "half");
  }
  EXPECT_EQ(host.take().id(), "t1");
  EXPECT_GT(queue_.find("t0").value().due_ms, 0);
}

TEST_F(Work, ATaskIsMarkedFailedAfterItsLastAttempt) {
  add({{"a"}});
  TaskHost host(store_, {.retry_pause = 1ms});
  for (int attempt = 1; attempt <= 4; ++attempt) {
    Task task = host.take();
    EXPECT_EQ(task.is_last_attempt(), attempt == 4);
    ASSERT_TRUE(task.fail(std::string(999, 'x') + "é"));
  }
  EXPECT_EQ(host.worker.take({.until_empty = true}).error().code, Errc::not_found);
  EXPECT_EQ(queue_.list(TaskState::failed).value().at(0).reason, std::string(999, 'x'));
}

TEST_F(Work, ARetryTimeFromAClockYearsAheadDoesNotDelayATask) {
  add({{"a"}});
  const tasks::Keys keys("q");
  const auto record = tasks::Record::of(read(keys.task()).kvs.at(0));
  const std::string place = keys.retry(store_.executor().wall_clock_ms() * 2, record.order);
  ASSERT_TRUE(session::commit(store_, {.success = tasks::move_to(keys, record, place)}));
  EXPECT_THAT(drain(), ElementsAre("a"));
}

TEST_F(Work, PuttingATaskBackDoesNotCountAsAnAttempt) {
  add(numbered(2));
  TaskHost host(store_, {.retries = 0});
  ASSERT_TRUE(host.take().put_back());
  const Task task = host.take();
  EXPECT_EQ(task.id(), "t0");
  EXPECT_EQ(task.attempt(), 1);
}

TEST_F(Work, AnExpiredLeaseOfALiveWorkerDoesNotCountAsAnAttempt) {
  add({{"a"}});
  TaskHost host(lossy_, {.retries = 0});
  Task task = host.take();
  store_.expire(host.session.lease());
  drain();
  EXPECT_TRUE(gets_lost(task));
  EXPECT_EQ(task.finish().error().code, Errc::not_held);
  // The other worker may have set the task aside first, or have finished it afterwards.
  EXPECT_TRUE(wait_until([&] { return status().failed == 0; }));
  drain();
  EXPECT_EQ(status().done, 1);
}

TEST_F(Work, AnOverdueHeartbeatCountsAsAnAttempt) {
  add({{"a"}});
  TaskHost host(store_);
  const Task hung = host.take();
  hung.heartbeat(1ms);
  const Task next = host.take();
  EXPECT_EQ(next.attempt(), 2);
  EXPECT_GT(next.fence(), hung.fence());
  EXPECT_TRUE(gets_lost(hung));
  EXPECT_EQ(Task::save_checkpoint(store_, hung.token(), "late").error().code, Errc::not_held);
}

TEST_F(Work, NoTaskStartsAtTheConcurrencyLimitOrInAPausedQueue) {
  add(numbered(3));
  TaskHost host(store_, {.initial_limit = 1});
  TaskHost other(store_, {.initial_limit = 5});
  Task first = host.take();
  EXPECT_EQ(other.worker.try_take().error().code, Errc::would_block);
  auto second = take_later(other);
  ASSERT_TRUE(queue_.set_limit(2));
  Task task = second.get().value();
  ASSERT_TRUE(queue_.pause());
  ASSERT_TRUE(first.finish());
  EXPECT_EQ(host.worker.try_take().error().code, Errc::would_block);
  auto third = take_later(host);
  ASSERT_TRUE(queue_.resume());
  EXPECT_EQ(third.get().value().id(), "t2");
}

TEST_F(Work, ATakeQueuedBehindAnIdleWorkerStillTimesOutOrCancels) {
  TaskHost idle(store_);
  auto waiting = take_later(idle);
  TaskHost host(store_);
  EXPECT_EQ(host.worker.try_take().error().code, Errc::would_block);
  EXPECT_EQ(host.worker.take({.until_empty = true}).error().code, Errc::not_found);
  EXPECT_EQ(host.worker.take({.deadline = store_.executor().now() + 50ms}).error().code,
            Errc::timed_out);
  std::stop_source stop;
  auto stopped = take_later(host, {.stop = stop.get_token()});
  stop.request_stop();
  EXPECT_EQ(stopped.get().error().code, Errc::cancelled);
  EXPECT_EQ(status().workers, 2);
  add({{"a"}});
  EXPECT_EQ(waiting.get().value().id(), "a");
}

TEST_F(Work, DestroyingAWorkerCancelsItsTakeAndUnregistersIt) {
  std::optional<TaskHost> host(std::in_place, store_);
  test::Completion<Errc> ended;
  host->worker.async_take({}, [&](const Result<Task>& task) { ended.set(task.error().code); });
  ASSERT_TRUE(wait_until([&] { return read("+tasks/q/lock/").count == 1; }));
  host.reset();
  EXPECT_EQ(ended.wait(), Errc::cancelled);
  EXPECT_TRUE(wait_until([&] { return status().workers == 0; }));
}

TEST_F(Work, AWaitingTakeSurvivesTheExpiryOfTheLocksLease) {
  TaskHost host(store_);
  auto task = take_later(host);
  store_.expire(read("+tasks/q/worker/").kvs.at(0).lease);
  add({{"a"}});
  EXPECT_EQ(task.get().value().attempt(), 1);
}

TEST_F(Work, LostAnswersChangeNoOutcome) {
  add(numbered(2));
  TaskHost host(lossy_, {.retry_pause = 1h});
  lossy_.lose_answers("+tasks/q/claim/");
  Task first = host.take();
  EXPECT_EQ(first.attempt(), 1);
  lossy_.lose_answers("+tasks/q/claim/");
  EXPECT_TRUE(first.finish({.success = {Put{"result", "1"}}}));
  EXPECT_EQ(read("result").kvs.at(0).version, 1);
  Task second = host.take();
  lossy_.lose_answers("+tasks/q/claim/");
  EXPECT_TRUE(second.fail("no"));
  EXPECT_EQ(queue_.find("t1").value().attempts, 1);
}

TEST_F(Work, LateRequestsChangeNothing) {
  add({{"a"}});
  TaskHost host(lossy_);
  lossy_.delay_next("+tasks/q/claim/");
  Task task = host.take();
  lossy_.deliver_delayed();
  lossy_.delay_next("+tasks/q/checkpoint/");
  ASSERT_TRUE(task.save_checkpoint("1"));
  ASSERT_TRUE(Task::save_checkpoint(store_, task.token(), "2"));
  lossy_.deliver_delayed();
  EXPECT_EQ(Task::read_checkpoint(store_, task.token()).value(), "2");
  EXPECT_EQ(queue_.find("a").value().attempts, 1);
  EXPECT_TRUE(task.finish());
}

TEST_F(Work, CancellingATakeWhoseReplyWasLostDoesNotCountAsAnAttempt) {
  add({{"a"}});
  {
    TaskHost host(lossy_);
    lossy_.lose_answers("+tasks/q/started/", 3);
    std::stop_source stop;
    auto task = std::async(std::launch::async,
                           [&] { return host.worker.take({.stop = stop.get_token()}); });
    ASSERT_TRUE(wait_until([&] { return status().running == 1; }));
    stop.request_stop();
    if (Result<Task> taken = task.get()) {
      ASSERT_TRUE(taken->put_back());
    }
    EXPECT_TRUE(wait_until([&] { return status().retrying == 1; }));
  }
  EXPECT_EQ(TaskHost(store_).take().attempt(), 1);
}

TEST_F(Work, ARemovedTaskIsLost) {
  add({{"a"}});
  TaskHost host(store_);
  Task task = host.take();
  ASSERT_TRUE(queue_.remove("a"));
  EXPECT_TRUE(gets_lost(task));
  EXPECT_EQ(task.why_lost().value().code, Errc::not_held);
  EXPECT_EQ(status().unfinished(), 0);
}

TEST_F(Work, AFullStoreLetsTasksFinishAndWorkersWait) {
  add(numbered(2));
  TaskHost host(store_);
  Task task = host.take();
  store_.set_full(true);
  EXPECT_EQ(queue_.add("b", "").error().reason, ErrorReason::store_full);
  EXPECT_EQ(task.save_checkpoint("1").error().code, Errc::resource_exhausted);
  EXPECT_EQ(task.fail("no").error().code, Errc::resource_exhausted);
  EXPECT_EQ(task.finish({.success = {Put{"x"}}}).error().code, Errc::resource_exhausted);
  EXPECT_TRUE(task.finish());
  EXPECT_EQ(host.worker.take({.deadline = store_.executor().now() + 100ms}).error().code,
            Errc::timed_out);
  auto next = std::async(std::launch::async, [&] { return host.take(); });
  store_.set_full(false);
  EXPECT_EQ(next.get().attempt(), 1);
}

TEST_F(Work, ARestoreFreesAClaimedTaskEvenIfTheWorkersLeaseSurvives) {
  add(numbered(5));
  TaskHost host(store_, {}, {.ttl = 1s, .lasting = true});
  Task first = host.take();
  store_.back_up();
  ASSERT_TRUE(first.finish());
  for (int i = 0; i < 3; ++i) ASSERT_TRUE(host.take().finish());
  store_.restore();
  EXPECT_EQ(host.take().id(), "t0");
}

// Two such tasks with one fence would get the same place when they yield again.
TEST_F(Work, TasksThatYieldNeverStartInAGroup) {
  add(numbered(2));
  TaskHost host(store_, {.group_starts = true});
  for (int i = 0; i < 1000 && (i < 2 || status().waiting < 2); ++i)
    ASSERT_TRUE(host.take().put_back());
  ASSERT_TRUE(queue_.pause());
  auto first = take_later(host);
  test::Completion<Result<Task>> second;
  host.worker.async_take({}, [&second](Result<Task> task) { second.set(std::move(task)); });
  ASSERT_TRUE(queue_.resume());
  const Task one = first.get().value();
  EXPECT_NE(one.fence(), second.wait().value().fence());
}

TEST_F(Work, BadOptionsAndTokensAreRefused) {
  EXPECT_EQ(TaskHost(store_, {.retries = -1}).worker.take().error().code, Errc::invalid_argument);
  EXPECT_EQ(Task::read_checkpoint(store_, "task/1").error().code, Errc::invalid_argument);
  add({{"a"}});
  TaskHost host(store_);
  Task task = host.take();
  EXPECT_EQ(task.save_checkpoint(std::string(Task::kLargestCheckpoint + 1, 'x')).error().code,
            Errc::invalid_argument);
  EXPECT_EQ(task.finish({.success = std::vector<Op>(121, Get{"x"})}).error().code,
            Errc::invalid_argument);
  EXPECT_EQ(task.txn().commit_and_release().error().code, Errc::invalid_argument);
  EXPECT_TRUE(task.valid());
}

TEST_F(Work, AShortTimeOutGetsAWaitingTask) {
  for (const bool group_starts : {false, true}) {
    ASSERT_TRUE(queue_.add(group_starts ? "a" : "b", ""));
    test::TaskHost host(store_, {.group_starts = group_starts});
    store_.executor().post([] { std::this_thread::sleep_for(30ms); });
    Result<Task> task = host.worker.take({.deadline = BootClock::now() + 5ms});
    ASSERT_TRUE(task) << task.error().message;
    EXPECT_TRUE(task->finish());
    EXPECT_EQ(host.worker.take({.deadline = BootClock::now() + 5ms}).error().code, Errc::timed_out);
  }
}

TEST_F(Work, ALateWriteOfATaskDoesNotUndoALaterOne) {
  add(numbered(1));
  test::TaskHost host(lossy_);
  Task task = host.take();
  lossy_.delay_next("k");
  EXPECT_FALSE(task.txn().then(Put{"k", "late"}).commit());
  ASSERT_TRUE(task.txn().then(Put{"k", "new"}).commit());
  lossy_.deliver_delayed();
  EXPECT_EQ(read("k").kvs.at(0).value, "new");
  EXPECT_EQ(task.txn().commit_and_release().error().code, Errc::invalid_argument);
  EXPECT_TRUE(task.finish());
}

}  // namespace
}  // namespace conclave
