// What becomes of a run and its checkpoint: after a loss, a pause, and a write that arrives late.

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/semaphore/entries.h"
#include "conclave/semaphore/semaphore_calls.h"
#include "conclave/semaphore/summary.h"
#include "conclave/session/store_calls.h"

#include "tests/support/completion.h"
#include "tests/support/forgetful_store.h"
#include "tests/unit/semaphore/semaphore_fixture.h"

namespace conclave {
namespace {

using namespace std::chrono_literals;

// The executor of a process that has just woken up: time has passed, but no timer has run yet.
class StalledExecutor final : public Executor {
 public:
  explicit StalledExecutor(Executor& executor) : executor_(executor) {}
  void stall(Duration length) { stalled_for_ = length; }

  Instant now() const override { return executor_.now() + stalled_for_.load(); }
  void post(Task task) override { executor_.post(std::move(task)); }
  TimerId run_at(Instant when, Task task) override {
    return executor_.run_at(when - stalled_for_.load(), std::move(task));
  }
  void cancel(TimerId timer) override { executor_.cancel(timer); }
  bool runs_on_this_thread() const override { return executor_.runs_on_this_thread(); }

 private:
  Executor& executor_;
  std::atomic<Duration> stalled_for_{};
};

using PermitEnd = std::function<Result<void>(Permit&)>;

PermitEnd with_handler(void (Permit::*release)(Handler<void>)) {
  return [release](Permit& permit) {
    test::Completion<Result<void>> done;
    (permit.*release)([&done](Result<void> released) { done.set(std::move(released)); });
    return done.wait();
  };
}

class RunEndTest : public test::SemaphoreTest {
 protected:
  static SemaphoreOptions with_budget(std::int64_t failures) {
    return {.limit = SemaphoreLimit{.total = {1}, .failure_budget = failures}};
  }
  std::string stored(const std::string& key) {
    const GetResult read = session::read(store_, {.key = key}).value();
    return read.kvs.empty() ? "none" : read.kvs.front().value;
  }
  std::vector<std::string> problems() {
    std::vector<std::string> texts;
    for (const summary::Finding& finding : summarize(state(), 0).findings) {
      if (finding.is_problem) texts.push_back(finding.text);
    }
    return texts;
  }

  const semaphore::Keys keys_{"s"};
  const std::string checkpoint_key_ = keys_.checkpoint("job");
};

TEST_F(RunEndTest, ReleasingAnExpiredPermitCountsAFailureAndKeepsTheCheckpoint) {
  const std::map<std::string, PermitEnd> ends{
      {"release", [](Permit& permit) { return permit.release(); }},
      {"async_release", with_handler(&Permit::async_release)},
      {"release_unused", [](Permit& permit) { return permit.release_unused(); }},
      {"release_paused", [](Permit& permit) { return permit.release_paused(); }},
      {"async_release_paused", with_handler(&Permit::async_release_paused)},
      {"destructor", [](Permit& permit) {
         const Permit dropped = std::move(permit);
         return Result<void>();
       }}};
  for (const auto& [name, end] : ends) {
    for (const std::string id : {"job", ""}) {
      const std::string semaphore_name = name + id;
      SCOPED_TRACE(semaphore_name);
      StalledExecutor executor(store_.executor());
      test::ForgetfulStore stalling(store_, executor);
      Session session = Session::open(stalling, {.ttl = 1h}).value();
      Permit permit =
          Semaphore(session, semaphore_name, with_budget(5)).acquire({.id = id}).value();
      ASSERT_TRUE(id.empty() || permit.save_checkpoint("half"));
      executor.stall(1h);
      ASSERT_FALSE(permit.valid());
      const Result<void> ended = end(permit);
      ASSERT_EQ(ended.has_value(), name == "destructor");
      EXPECT_TRUE(ended || ended.error().code == Errc::session_lost);
      EXPECT_TRUE(permit.release()) << "a second call does nothing";
      store_.expire(session.lease());
      EXPECT_EQ(Semaphore::status(store_, semaphore_name).value().failures, 1);
      EXPECT_EQ(stored(semaphore::Keys(semaphore_name).checkpoint("job")),
                id.empty() ? "none" : "half");
    }
  }
}

TEST_F(RunEndTest, ASecondCallDoesNotChangeAReleaseThatHasBegun) {
  Permit permit = Semaphore(session_, "s", with_budget(5)).acquire({.id = "job"}).value();
  ASSERT_TRUE(permit.save_checkpoint("all"));
  test::Completion<Result<void>> released;
  store_.executor().post([&] {
    permit.async_release([&](Result<void> result) { released.set(std::move(result)); });
    permit.async_release([](const Result<void>&) {});
    permit.async_release_paused([](const Result<void>&) {});
  });
  ASSERT_TRUE(released.wait());
  EXPECT_EQ(keys_left(), std::vector<std::string>{});
}

TEST_F(RunEndTest, APauseKeepsTheCheckpointAndIsNoFailure) {
  Semaphore semaphore(session_, "s", with_budget(1));
  const PermitEnd blocking = [](Permit& permit) { return permit.release_paused(); };
  std::string progress;
  for (const PermitOptions& options : {PermitOptions{.id = "job"},
                                       {.id = "job", .durable = true},
                                       {.id = "job", .durable = true, .hold_for = 1h}}) {
    for (const PermitEnd& pause : {blocking, with_handler(&Permit::async_release_paused)}) {
      Permit permit = semaphore.try_acquire(options).value();
      EXPECT_EQ(permit.taken_up(), !progress.empty());
      EXPECT_EQ(permit.checkpoint().value().value_or(""), progress);
      ASSERT_TRUE(permit.save_checkpoint(progress += "x"));
      ASSERT_TRUE(pause(permit));
      EXPECT_TRUE(permit.release()) << "it has nothing left to do";
      EXPECT_EQ(state().used(), 0);
      EXPECT_EQ(state().failures, 0);
      EXPECT_TRUE(state().unfinished.at(0).paused);
      EXPECT_EQ(problems(), std::vector<std::string>{});
    }
  }
  EXPECT_TRUE(semaphore.try_acquire({.id = "job"}).value().release_unused());
  EXPECT_TRUE(state().unfinished.at(0).paused);
  EXPECT_TRUE(semaphore.try_acquire({.id = "job"}).value().release());
  EXPECT_EQ(keys_left(), std::vector<std::string>{});
}

TEST_F(RunEndTest, APauseFreesADurablePermitThatWasTakenOver) {
  Semaphore semaphore(session_, "s", with_budget(1));
  static_cast<void>(semaphore.acquire({.id = "job", .durable = true}).value());
  EXPECT_TRUE(semaphore.acquire({.id = "job", .durable = true}).value().release_paused());
  EXPECT_EQ(state().used(), 0);
  EXPECT_EQ(state().failures, 0);
}

TEST_F(RunEndTest, APauseHidesNoFailure) {
  Semaphore semaphore(session_, "s", with_budget(9));
  EXPECT_TRUE(semaphore.acquire({.id = "a-paused"}).value().release_paused());

  Permit failed = semaphore.acquire({.id = "failed"}).value();
  ASSERT_TRUE(failed.fail(std::string(semaphore::Run::kPaused)) && failed.release_paused());
  EXPECT_EQ(state().failures, 1);

  Permit late = semaphore.acquire({.id = "late", .durable = true, .hold_for = 1h}).value();
  ASSERT_TRUE(session::commit(store_, {.success = {Delete{.key = keys_.timer("late")}}}));
  ASSERT_TRUE(late.release_paused());
  EXPECT_EQ(state().failures, 2);

  Permit brief = semaphore.acquire({.id = "late-too", .durable = true, .hold_for = 1ms}).value();
  while (!state().holders.at(0).overdue) std::this_thread::sleep_for(1ms);
  ASSERT_TRUE(brief.release_paused());
  EXPECT_EQ(state().failures, 3);

  EXPECT_TRUE(semaphore.acquire({.id = "resumed"}).value().release_paused());
  static_cast<void>(semaphore.acquire({.id = "resumed"}).value());
  EXPECT_EQ(state().failures, 4);
  EXPECT_EQ(problems(), std::vector<std::string>{"failed and 3 more have not finished their runs"});
}

TEST_F(RunEndTest, APauseLeavesNoKeyUnlessTheRunCanBeResumed) {
  EXPECT_TRUE(Semaphore(session_, "s", with_budget(1)).acquire().value().release_paused());
  EXPECT_EQ(state().failures, 0);
  SemaphoreOptions options = test::limit_of(1);
  options.transient = true;
  Semaphore transient(session_, "t", options);
  EXPECT_TRUE(transient.acquire({.id = "job"}).value().release_paused());
  EXPECT_EQ(keys_left(), std::vector<std::string>{});

  Permit first = transient.acquire({.id = "job"}).value();
  ASSERT_TRUE(first.save_checkpoint("half") && first.release_paused());
  Permit next = transient.acquire({.id = "job"}).value();
  EXPECT_TRUE(next.taken_up());
  EXPECT_EQ(next.checkpoint().value(), "half");
  EXPECT_TRUE(next.release());
  EXPECT_EQ(keys_left(), std::vector<std::string>{});
}

TEST_F(RunEndTest, ALateCheckpointNeverReplacesANewerOne) {
  test::ForgetfulStore network(store_);
  Session session = open(network);
  Permit permit = Semaphore(session, "s", with_budget(1)).acquire({.id = "job"}).value();
  using Save = std::function<Result<void>(const std::string&)>;
  const Save of_handle = [&](const std::string& bytes) { return permit.save_checkpoint(bytes); };
  const Save of_child = [&](const std::string& bytes) {
    return semaphore::write_checkpoint(permit.txn(), checkpoint_key_, bytes);
  };
  for (const Save& older : {of_handle, of_child}) {
    for (const Save& newer : {of_handle, of_child}) {
      network.delay_next(checkpoint_key_);
      EXPECT_EQ(older("older").error().code, Errc::unknown_outcome);
      ASSERT_TRUE(newer("newer"));
      network.deliver_delayed();
      EXPECT_EQ(stored(checkpoint_key_), "newer");

      network.lose_answers(checkpoint_key_);
      EXPECT_FALSE(older("older"));
      ASSERT_TRUE(newer("newest"));
      EXPECT_EQ(stored(checkpoint_key_), "newest");
    }
  }
}

TEST_F(RunEndTest, ACheckpointTakesOneRequest) {
  test::ForgetfulStore network(store_);
  Session session = open(network);
  for (int holder = 0; holder < 2; ++holder) {
    Permit permit = Semaphore(session, "s", with_budget(1)).acquire({.id = "job"}).value();
    const int before = network.writes_sent();
    for (const char* bytes : {"1", "2", "3"}) ASSERT_TRUE(permit.save_checkpoint(bytes));
    EXPECT_EQ(network.writes_sent() - before, 3);
    ASSERT_TRUE(permit.release_paused());
  }
}

}  // namespace
}  // namespace conclave
