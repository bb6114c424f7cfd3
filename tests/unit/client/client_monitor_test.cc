#include <future>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "conclave/api/rpc.pb.h"
#include "conclave/client/client.h"
#include "conclave/store/expected_refusal.h"

#include "tests/support/process.h"
#include "tests/unit/client/core_fixture.h"

namespace conclave::client {
namespace {

class ClientMonitorTest : public CoreFixture {
 protected:
  using EventKind = ClientEvent::Kind;

  void get(Duration timeout = 5 * kSecond) {
    core_->get({.key = "k"}, in(timeout), [](const Result<GetResult>&) {});
    executor_.run();
  }
  void answer(const CallStatus& status) {
    network_.take_call().answer(status);
    executor_.advance(std::chrono::milliseconds(100));
  }
  void answer_dial(const CallStatus& status) {
    network_.answer_dial("a:1", status);
    executor_.advance(std::chrono::milliseconds(300));
  }
  std::vector<std::string> messages(std::optional<EventKind> kind = {}) const {
    std::vector<std::string> lines;
    for (const ClientEvent& event : events_) {
      if (!kind || event.kind == *kind) lines.push_back(event.message);
    }
    return lines;
  }
};

TEST_F(ClientMonitorTest, TellsWhyAConnectionWasGivenUp) {
  open({"a:1"});
  network_.require_dials();
  network_.disconnect("a:1");
  get();
  answer_dial({});
  answer(no_leader());
  answer_dial({});
  answer({});
  EXPECT_THAT(messages(),
              testing::ElementsAre(
                  "connected to a:1",
                  "disconnected from a:1: the member cannot serve requests (etcdserver: no leader)",
                  "connected again to a:1",
                  "retrying Range after a failure at a:1: etcdserver: no leader"));
  EXPECT_THAT(events_, testing::Each(testing::Field(&ClientEvent::endpoint, "a:1")));
  const ClientCounters counters = core_->counters();
  EXPECT_EQ(counters.calls, 1);
  EXPECT_EQ(counters.failed_calls, 0);
  EXPECT_EQ(counters.retries, 1);
  EXPECT_EQ(counters.reconnections, 1);
}

TEST_F(ClientMonitorTest, TellsOnceOfEachOutageOfAMember) {
  open({"a:1"});
  get();
  answer({});
  const auto answer_for_a_minute = [this](const CallStatus& status) {
    for (int second = 0; second < 60; ++second) {
      get(kSecond);
      for (int step = 0; step < 10; ++step) {
        while (network_.has_call()) network_.take_call().answer(status);
        executor_.advance(std::chrono::milliseconds(100));
      }
    }
  };
  for (const std::size_t outages : {1U, 2U}) {
    for (int minute = 0; minute < 3; ++minute) answer_for_a_minute(no_leader());
    answer_for_a_minute({});
    EXPECT_EQ(messages(EventKind::disconnected).size(), outages);
    EXPECT_EQ(messages(EventKind::connected).size(), outages + 1);
  }
}

TEST_F(ClientMonitorTest, TellsOnceOfABrokenConnectionAndOnceOfFailedAttempts) {
  open({"a:1"});
  get();
  answer({});
  get();
  network_.disconnect("a:1");
  answer(lost());
  for (int i = 0; i < 10; ++i) answer_dial(not_sent());
  executor_.advance(5 * kSecond);
  EXPECT_THAT(messages(EventKind::disconnected),
              testing::ElementsAre(testing::HasSubstr("has broken (Socket closed)"),
                                   testing::HasSubstr("failed to connect")));
  EXPECT_EQ(core_->counters().calls, 2);
  EXPECT_EQ(core_->counters().failed_calls, 1);
  EXPECT_EQ(core_->counters().reconnections, 0);
}

TEST_F(ClientMonitorTest, CountsEveryRetryOfAnOutageButReportsFew) {
  open({"a:1"});
  for (int i = 0; i < 20; ++i) get(60 * kSecond);
  int attempts = 0;
  for (int step = 0; step < 650; ++step) {
    for (; network_.has_call(); ++attempts) network_.take_call().answer(lost());
    executor_.advance(std::chrono::milliseconds(100));
  }
  EXPECT_GT(attempts, 1000);
  EXPECT_EQ(core_->counters().retries, attempts - 20);
  ASSERT_EQ(messages(EventKind::retry).size(), 6U);
  EXPECT_THAT(messages(EventKind::retry).back(), testing::HasSubstr("retries not reported"));

  executor_.advance(10 * kSecond);
  get();
  answer(lost());
  EXPECT_EQ(messages(EventKind::retry).size(), 7U) << "a new fault is reported at once";
}

CallStatus permission_denied() {
  return {7, "etcdserver: permission denied", true};
}

TEST_F(ClientMonitorTest, ReportsARefusalThatRepeatsOnceInFiveMinutes) {
  open({"a:1"});
  const auto refuse = [this](int times) {
    for (int i = 0; i < times; ++i) {
      get();
      answer(permission_denied());
      executor_.advance(kSecond);
    }
  };
  refuse(2);
  EXPECT_THAT(messages(EventKind::refused), testing::IsEmpty());
  refuse(200);
  EXPECT_THAT(messages(EventKind::refused),
              testing::ElementsAre("the cluster keeps refusing a request: etcdserver: permission "
                                   "denied; the user needs permission to read the key k"));
  refuse(100);
  EXPECT_EQ(messages(EventKind::refused).size(), 2U);
}

TEST_F(ClientMonitorTest, DoesNotReportARefusalThatItsCallerExpects) {
  open({"a:1"});
  for (int i = 0; i < 5; ++i) {
    core_->get({.key = "k"}, in(kSecond), [](const Result<GetResult>&) { expect_refusal(); });
    executor_.run();
    answer(permission_denied());
  }
  EXPECT_THAT(messages(EventKind::refused), testing::IsEmpty());
  for (int i = 0; i < 3; ++i) {
    get();
    answer(permission_denied());
  }
  EXPECT_EQ(messages(EventKind::refused).size(), 1U);
}

TEST_F(ClientMonitorTest, RecognizesARetryThatChoosesAnotherKey) {
  open({"a:1"});
  for (const std::string key : {"db/1", "db/2", "db/3"}) {
    Txn txn{
        .success = {Get{.key = "x\n/", .range_end = "x\n0"}, Txn{.success = {Put{.key = key}}}}};
    core_->txn(std::move(txn), in(5 * kSecond), [](const Result<TxnResult>&) {});
    executor_.run();
    answer(permission_denied());
  }
  EXPECT_THAT(messages(EventKind::refused),
              testing::ElementsAre(testing::AllOf(testing::HasSubstr("read the prefix"),
                                                  testing::EndsWith("write keys in db/"),
                                                  testing::Not(testing::HasSubstr("\n")))));
}

TEST_F(ClientMonitorTest, ManyDifferentRefusalsDoNotFloodTheLog) {
  open({"a:1"});
  for (int i = 0; i < 150; ++i) {
    core_->get({.key = std::to_string(i % 50)}, in(kSecond), [](const Result<GetResult>&) {});
    executor_.run();
    answer(permission_denied());
  }
  ASSERT_EQ(messages(EventKind::refused).size(), 10U);
  EXPECT_THAT(messages(EventKind::refused).back(), testing::HasSubstr("further refusals"));
}

TEST_F(ClientMonitorTest, ReportsAFullStoreButNoRefusalThatRecipesExpect) {
  open({"a:1"});
  for (int i = 0; i < 3; ++i) {
    for (const char* text : {"required revision has been compacted", "database space exceeded"}) {
      get();
      answer({11, std::string("etcdserver: mvcc: ") + text, true});
    }
  }
  EXPECT_THAT(messages(EventKind::refused), testing::ElementsAre(testing::EndsWith("exceeded")));
}

TEST_F(ClientMonitorTest, ReportsRefusedWatchesAndRenewals) {
  open({"a:1"});
  etcdserverpb::WatchResponse denial;
  denial.set_created(true);
  denial.set_canceled(true);
  denial.set_watch_id(-1);
  denial.set_cancel_reason(permission_denied().message);
  for (int i = 0; i < 3; ++i) {
    const auto watch = core_->watch({.key = "a/", .range_end = "a0"}, [](const WatchNotice&) {});
    executor_.run();
    network_.stream().reply(denial);
    executor_.advance(kSecond);
    core_->renew(7, in(kSecond), [](const Result<Renewal>&) {});
    executor_.run();
    network_.stream().close(permission_denied());
    executor_.advance(kSecond);
  }
  EXPECT_THAT(messages(EventKind::refused),
              testing::ElementsAre(testing::EndsWith("read the prefix a/"),
                                   testing::EndsWith("every key that the session holds")));
}

TEST_F(ClientMonitorTest, AddsUpWhatRecipesReport) {
  open({"a:1"});
  Monitor& monitor = *core_->monitor();
  monitor.count_wait(2 * kSecond, /*was_granted=*/true);
  monitor.count_wait(kSecond, /*was_granted=*/false);
  monitor.count_hold(4 * kSecond);
  monitor.report({.kind = EventKind::session_in_jeopardy, .lease = 7, .message = "late"});
  monitor.report({.kind = EventKind::session_lost, .lease = 7, .message = "lost"});
  EXPECT_THAT(messages(), testing::ElementsAre("late", "lost"));
  const ClientCounters counters = core_->counters();
  EXPECT_EQ(counters.acquisitions, 1);
  EXPECT_EQ(counters.time_waiting, 3 * kSecond);
  EXPECT_EQ(counters.time_holding, 4 * kSecond);
  EXPECT_EQ(counters.lost_sessions, 1);
  monitor.count_hold(Duration::max());
  EXPECT_EQ(core_->counters().time_holding, Duration::max());
}

TEST(ClientEvents, ArriveOnTheLoopThread) {
  std::promise<std::thread::id> event_thread;
  std::promise<std::thread::id> loop_thread;
  const std::string nobody = "127.0.0.1:" + std::to_string(test::free_port());
  const auto on_event = [&](const ClientEvent& event) {
    EXPECT_EQ(event.kind, ClientEvent::Kind::disconnected);
    EXPECT_EQ(event.endpoint, nobody);
    event_thread.set_value(std::this_thread::get_id());
  };
  Client client = Client::connect({.endpoints = {nobody}, .on_event = on_event}).value();
  EXPECT_FALSE(client.get("k", {.timeout = std::chrono::milliseconds(200)}));
  auto told = event_thread.get_future();
  ASSERT_TRUE(test::wait_until([&] {
    EXPECT_FALSE(client.get("k", {.timeout = std::chrono::milliseconds(50)}));
    return told.wait_for(Duration::zero()) == std::future_status::ready;
  }));
  EXPECT_TRUE(test::wait_until([&] { return client.counters().failed_calls > 0; }));
  client.store().executor().post([&] { loop_thread.set_value(std::this_thread::get_id()); });
  EXPECT_EQ(told.get(), loop_thread.get_future().get());
}

}  // namespace
}  // namespace conclave::client
