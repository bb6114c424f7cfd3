#include <atomic>
#include <csignal>
#include <future>
#include <memory>
#include <thread>
#include <vector>

#include <grpcpp/alarm.h>
#include <gtest/gtest.h>
#include <pthread.h>
#include <sys/resource.h>

#include "conclave/client/grpc/completions.h"

namespace conclave::client {
namespace {

class CallerRuns : public testing::Test {
 protected:
  // Stands for a call to the store: gRPC completes it a moment later.
  struct Operation final : Tag {
    void completed(bool /*ok*/) override { completions->deliver(std::move(task), reply_bytes); }

    Completions* completions = nullptr;
    Executor::Task task;
    std::size_t reply_bytes = 0;
    grpc::Alarm alarm;
  };

  void begin(Executor::Task task, std::size_t reply_bytes = 0) {
    Operation& operation = *operations_.emplace_back(std::make_unique<Operation>());
    operation.completions = &completions_;
    operation.task = std::move(task);
    operation.reply_bytes = reply_bytes;
    completions_.expect();
    operation.alarm.Set(&completions_.queue(), gpr_time_from_millis(1, GPR_TIMESPAN),
                        static_cast<Tag*>(&operation));
  }

  // Returns the thread that has run the answer's task.
  std::thread::id call(std::size_t reply_bytes = 0) {
    const auto wakeup = std::make_shared<caller_runs::Wakeup>(loop_);
    std::thread::id thread;
    loop_.run_or_post([&, wakeup] {
      begin(
          [&thread, wakeup] {
            thread = std::this_thread::get_id();
            wakeup->notify();
          },
          reply_bytes);
    });
    wakeup->wait();
    return thread;
  }

  // On a loaded machine the poller's pause may be over before the next call.
  bool a_call_runs_here() {
    for (int calls = 0; calls < 2000; ++calls) {
      if (call() == std::this_thread::get_id()) return true;
    }
    return false;
  }

  void expect_no_call_to_run_here() {
    for (int calls = 0; calls < 50; ++calls) EXPECT_NE(call(), std::this_thread::get_id());
  }

  std::thread::id loop_thread() {
    const auto thread = std::make_shared<std::promise<std::thread::id>>();
    loop_.post_to_own_thread([thread] { thread->set_value(std::this_thread::get_id()); });
    return thread->get_future().get();
  }

  std::vector<std::unique_ptr<Operation>> operations_;  // changed by tasks
  LoopExecutor loop_;
  Completions completions_{loop_};
};

TEST_F(CallerRuns, ALoneCallerFetchesItsOwnAnswers) {
  EXPECT_TRUE(a_call_runs_here());
}

TEST_F(CallerRuns, AnAnswerThatNobodyWaitsForComesAfterTheCallerHasLeft) {
  ASSERT_TRUE(a_call_runs_here());
  const auto came = std::make_shared<std::promise<void>>();
  loop_.run_or_post([this, came] { begin([came] { came->set_value(); }); });
  EXPECT_EQ(came->get_future().wait_for(std::chrono::seconds(30)), std::future_status::ready);
}

TEST_F(CallerRuns, AThreadThatIsShortOfStackRunsNoTask) {
  const std::jthread caller([this] {
    pthread_attr_t attributes;
    ASSERT_EQ(::pthread_getattr_np(::pthread_self(), &attributes), 0);
    void* bottom = nullptr;
    std::size_t size = 0;
    ::pthread_attr_getstack(&attributes, &bottom, &size);
    ::pthread_attr_destroy(&attributes);
    EXPECT_TRUE(a_call_runs_here());
    const auto room = static_cast<char*>(__builtin_frame_address(0)) - static_cast<char*>(bottom);
    *static_cast<volatile char*>(__builtin_alloca(room - (200 << 10))) = 0;
    expect_no_call_to_run_here();
  });
}

TEST_F(CallerRuns, AThreadOfLowPriorityRunsNoTask) {
  const int usual = ::getpriority(PRIO_PROCESS, 0);
  if (usual == 19) GTEST_SKIP() << "there is no lower priority";
  const std::jthread caller([&] {
    ASSERT_EQ(::setpriority(PRIO_PROCESS, 0, usual + 1), 0);
    expect_no_call_to_run_here();
  });
}

TEST_F(CallerRuns, LongRepliesAreLeftToTheLoopThread) {
  ASSERT_TRUE(a_call_runs_here());
  EXPECT_EQ(call(1 << 20), loop_thread());
}

TEST_F(CallerRuns, AfterAUsersTaskAllTasksRunOnTheLoopThread) {
  ASSERT_TRUE(a_call_runs_here());
  loop_.post([] {});
  for (int calls = 0; calls < 10; ++calls) EXPECT_EQ(call(), loop_thread());
}

TEST_F(CallerRuns, StopCallbacksRunOnTheLoopThreadAndCallersRunTasksAgain) {
  const std::stop_source lost;
  std::thread::id thread;
  const std::stop_callback on_lost(lost.get_token(), [&] { thread = std::this_thread::get_id(); });
  loop_.run_or_post([&] { caller_runs::request_stop(loop_, lost); });
  static_cast<void>(loop_thread());  // the task has run, and has posted the callback
  const std::thread::id expected = loop_thread();
  EXPECT_EQ(thread, expected);
  EXPECT_TRUE(a_call_runs_here());
}

TEST_F(CallerRuns, ACallbackThatStartsSomethingEndsInlineRuns) {
  loop_.run_or_post([&] { loop_.call_user([&] { loop_.run_at(loop_.now(), [] {}); }); });
  static_cast<void>(loop_thread());
  static_cast<void>(loop_thread());
  for (int calls = 0; calls < 10; ++calls) EXPECT_EQ(call(), loop_thread());
}

TEST_F(CallerRuns, SignalsWaitWhileACallerRunsATask) {
  const auto is_blocked = [] {
    sigset_t mask;
    ::pthread_sigmask(SIG_BLOCK, nullptr, &mask);
    return sigismember(&mask, SIGUSR1) == 1;
  };
  bool was_blocked = false;
  const auto wakeup = std::make_shared<caller_runs::Wakeup>(loop_);
  loop_.run_or_post([&, wakeup] {
    was_blocked = loop_.on_loop_thread() || is_blocked();
    wakeup->notify();
  });
  wakeup->wait();
  EXPECT_TRUE(was_blocked);
  EXPECT_FALSE(is_blocked());
}

TEST_F(CallerRuns, TasksOfManyThreadsRunOneAtATimeInOrderAndTimersGoOn) {
  constexpr int kTicks = 20;
  std::atomic<int> ticks = 0;
  std::function<void()> tick = [&] {
    EXPECT_TRUE(loop_.on_loop_thread());
    if (++ticks < kTicks) loop_.run_at(loop_.now() + std::chrono::milliseconds(1), tick);
  };
  loop_.run_or_post([&] { loop_.run_at(loop_.now(), tick); });
  std::atomic<int> running = 0;
  const auto visit = [&] {
    const auto wakeup = std::make_shared<caller_runs::Wakeup>(loop_);
    for (int posted = 0, ran = 0; ticks < kTicks; wakeup->wait()) {
      for (int i = 0; i < 5; ++i) {
        loop_.run_or_post([&, number = posted++] {
          EXPECT_EQ(++running, 1);
          EXPECT_EQ(ran++, number);
          --running;
        });
      }
      loop_.run_or_post([wakeup] { wakeup->notify(); });
    }
  };
  {
    const std::jthread threads[] = {std::jthread(visit), std::jthread(visit), std::jthread(visit)};
  }
  static_cast<void>(loop_thread());  // the last tick has returned
}

}  // namespace
}  // namespace conclave::client
