#include "conclave/runner/supervisor/supervisor.h"

#include <chrono>

#include <gtest/gtest.h>

namespace conclave::runner {
namespace {

using namespace std::chrono_literals;

TEST(Supervisor, ACommandWaitsUntilTheLeaseIsRenewedOrLost) {
  std::stop_source lost;
  const std::stop_source stop;
  int asked = 0;
  HeldTurn turn;
  turn.lost = lost.get_token();
  turn.valid_until = [&] { return BootClock::now() + (++asked < 3 ? 1s : 10s); };
  EXPECT_TRUE(can_start_command(turn, 10s, stop.get_token()));
  EXPECT_EQ(asked, 3) << "a tenth of the TTL is too little to begin with";
  turn.valid_until = [&] {
    lost.request_stop();
    return BootClock::now();
  };
  EXPECT_FALSE(can_start_command(turn, 10s, stop.get_token()));
}

constexpr Instant kStart{100s};
Error unreachable_error() {
  return {Errc::timed_out, "no answer"};
}
Error full_error() {
  return {Errc::resource_exhausted, "database space exceeded", ErrorReason::store_full};
}

TEST(WaitMachine, AnOutageIsWaitedOutAndToldOnce) {
  WaitMachine machine("the lock l", 4s, kStart, std::nullopt);
  EXPECT_EQ(machine.on_session(kStart).pause, 0s);
  EXPECT_FALSE(machine.is_after_outage());
  EXPECT_EQ(machine.on_no_turn(kStart, {Errc::session_lost, "expired"}).notice,
            "lost the place in the queue for the lock l (expired); queueing again");
  EXPECT_EQ(machine.on_no_session(kStart, unreachable_error()).notice,
            "the cluster is unreachable (no answer); waiting for it");
  const WaitMachine::Step again = machine.on_no_session(kStart + 24h, unreachable_error());
  EXPECT_TRUE(again.pause);
  EXPECT_EQ(again.notice, "");
  const WaitMachine::Step back = machine.on_session(kStart + 25h);
  EXPECT_EQ(back.notice, "the cluster is reachable again; queueing for the lock l");
  EXPECT_EQ(back.pause, 2s) << "the store may have been wiped";
  EXPECT_TRUE(machine.is_after_outage());
}

TEST(WaitMachine, AWaitThatEndsNamesItsCause) {
  WaitMachine once("the lock l", 4s, kStart, 0s);
  for (const Error& error : {full_error(), unreachable_error()}) {
    EXPECT_FALSE(once.on_no_session(kStart, error).pause);
  }
  EXPECT_EQ(once.on_no_session(kStart, unreachable_error()).error.code, Errc::unavailable);
  EXPECT_EQ(once.on_no_turn(kStart, {Errc::session_lost, ""}).error.code, Errc::unavailable);

  WaitMachine timed("the lock l", 4s, kStart, 3s);
  const WaitMachine::Step refused = timed.on_no_turn(kStart, {Errc::invalid_argument, "too long"});
  EXPECT_FALSE(refused.pause);
  EXPECT_EQ(refused.error.code, Errc::refused);
  EXPECT_TRUE(timed.on_no_session(kStart, full_error()).pause);
  EXPECT_EQ(timed.on_no_session(kStart + 3s, unreachable_error()).error, full_error())
      << "the last request had no time for an answer";
}

TEST(WaitMachine, AShortTimeOutLeavesASecondToOpenASession) {
  EXPECT_EQ(WaitMachine("the lock l", 4s, kStart, 10ms).open_timeout(kStart, 5s), 1s);
  EXPECT_EQ(WaitMachine("the lock l", 4s, kStart, 3s).open_timeout(kStart, 5s), 3s);
  EXPECT_EQ(WaitMachine("the lock l", 4s, kStart, 0s).open_timeout(kStart, 5s), 5s);
}

}  // namespace
}  // namespace conclave::runner
