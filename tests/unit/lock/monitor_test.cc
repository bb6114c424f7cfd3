// What sessions and locks report to the store's Monitor.

#include "conclave/store/monitor.h"

#include <atomic>
#include <chrono>
#include <string>

#include <gtest/gtest.h>

#include "conclave/lock/mutex.h"
#include "conclave/machine/inbox.h"

#include "tests/support/local_store.h"

namespace conclave {
namespace {

using namespace std::chrono_literals;

class Monitoring : public ::testing::Test, public Monitor {
 protected:
  using Kind = ClientEvent::Kind;

  Monitoring() { store_.set_monitor(*this); }

  void report(const ClientEvent& event) override { events_.push(event); }
  void count_wait(Duration waited, bool was_granted) override {
    waited_ = waited;
    ++(was_granted ? grants_ : failed_waits_);
  }
  void count_hold(Duration held) override {
    held_ = held;
    ++holds_;
  }
  ClientEvent next_event() { return events_.pop(store_.executor(), {}, {}).value(); }

  machine::Inbox<ClientEvent> events_;
  std::atomic<int> grants_ = 0;
  std::atomic<int> failed_waits_ = 0;
  std::atomic<int> holds_ = 0;
  std::atomic<Duration> waited_;  // in the latest wait
  std::atomic<Duration> held_;    // in the latest hold
  test::LocalStore store_;
};

TEST_F(Monitoring, ALossIsReportedWithItsReasonButACloseIsNot) {
  ASSERT_TRUE(Session::open(store_).value().close());
  EXPECT_EQ(next_event().kind, Kind::session_opened);
  const Session session = Session::open(store_, {.ttl = 600s, .renew_interval = 5ms}).value();
  EXPECT_EQ(next_event().kind, Kind::session_opened);
  store_.expire(session.lease());
  const ClientEvent lost = next_event();
  EXPECT_EQ(lost.kind, Kind::session_lost);
  EXPECT_EQ(lost.lease, session.lease());
  EXPECT_TRUE(lost.message.ends_with(session.why_lost().value().message)) << lost.message;
}

TEST_F(Monitoring, JeopardyAndItsEndAreReportedOnce) {
  const Session session = Session::open(store_, {.ttl = 4s}).value();
  store_.set_away(true);
  EXPECT_EQ(next_event().kind, Kind::session_opened);
  EXPECT_EQ(next_event().kind, Kind::session_in_jeopardy);
  store_.set_away(false);
  EXPECT_EQ(next_event().kind, Kind::session_safe);
  store_.expire(session.lease());
  EXPECT_EQ(next_event().kind, Kind::session_lost);
}

TEST_F(Monitoring, EachWaitAndEachHoldIsCountedOnce) {
  Session session = Session::open(store_, {.ttl = 600s}).value();
  Mutex mutex(session, "n");
  Lock released = mutex.acquire().value();
  EXPECT_FALSE(mutex.try_acquire_for(40ms));
  ASSERT_TRUE(released.release());
  EXPECT_EQ(failed_waits_, 1);
  EXPECT_GT(waited_.load(), Duration(0));
  EXPECT_GE(held_.load(), 40ms);

  Lock lost = mutex.acquire().value();
  ASSERT_TRUE(session.close());
  EXPECT_EQ(holds_, 2);
  EXPECT_FALSE(lost.release());
  EXPECT_EQ(holds_, 2);
  EXPECT_EQ(grants_, 2);
}

}  // namespace
}  // namespace conclave
