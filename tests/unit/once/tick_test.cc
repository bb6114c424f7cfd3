#include "conclave/once/tick.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/once/next_ask.h"

namespace conclave::once {
namespace {

using State = JobRun::State;

constexpr std::int64_t kMinute = 60'000;
constexpr std::int64_t kHour = 60 * kMinute;
constexpr std::int64_t kNoon = 1000 * kHour;

Ask ask_at(std::int64_t at_ms) {
  return {.at_ms = at_ms, .every_ms = kHour, .attempts = 3};
}

JobRun run_of(std::int64_t tick_ms, State state, std::int64_t attempt = 1) {
  return {.tick_ms = tick_ms, .regular_ms = tick_ms, .attempt = attempt, .state = state};
}

JobRun run_after(const Decision& decision, State state) {
  return {.tick_ms = decision.tick_ms, .regular_ms = decision.regular_ms, .state = state};
}

TEST(NextAsk, AServiceThatStartsAtAnyTimeBeginsNoTickEarly) {
  for (const State state : {State::running, State::succeeded, State::failed, State::died}) {
    const JobRun newest = run_of(kNoon, state);
    for (std::int64_t now_ms = kNoon - kHour; now_ms < kNoon + 3 * kHour; now_ms += kMinute) {
      const std::int64_t next_ms = next_ask_ms(newest, now_ms, kHour);
      EXPECT_EQ(next_ms, std::max(now_ms / kHour * kHour, kNoon) + kHour);
      EXPECT_FALSE(is_early(newest, next_ms, kHour));
      const Decision decision = decide(newest, ask_at(now_ms));
      const bool is_due = decision.state == TickState::due;
      const bool is_retry = decision.attempt > 1;
      if (is_due) {
        EXPECT_EQ(is_early(newest, now_ms, kHour), !is_retry && now_ms < kNoon + kHour);
      }
    }
  }
}

TEST(NextAsk, ATickFromAWrongClockStopsNoService) {
  const JobRun future = run_of(kNoon + 100 * kHour, State::succeeded);
  EXPECT_FALSE(is_early(future, kNoon, kHour));
  EXPECT_EQ(next_ask_ms(future, kNoon, kHour), kNoon + kHour);
}

TEST(Tick, TheFirstToAskGivesItItsTime) {
  const Decision first = decide(std::nullopt, ask_at(kNoon + 7));
  EXPECT_EQ(first.state, TickState::due);
  EXPECT_EQ(first.tick_ms, kNoon + 7);
  EXPECT_EQ(first.attempt, 1);
  const Decision next = decide(run_of(kNoon + 7, State::succeeded), ask_at(kNoon + kHour + 9));
  EXPECT_EQ(next.state, TickState::due);
  EXPECT_EQ(next.tick_ms, kNoon + kHour + 9);
}

TEST(Tick, BelongsToWhoeverAsksWithinHalfAPeriod) {
  for (const std::int64_t off : {-29 * kMinute, std::int64_t{0}, 29 * kMinute}) {
    const Ask ask = ask_at(kNoon + off);
    EXPECT_EQ(decide(run_of(kNoon, State::succeeded), ask).state, TickState::done) << off;
    EXPECT_EQ(decide(run_of(kNoon, State::running), ask).state, TickState::under_way) << off;
    EXPECT_EQ(decide(run_of(kNoon, State::failed, 3), ask).state, TickState::given_up) << off;
    for (const State state : {State::failed, State::died}) {
      const Decision again = decide(run_of(kNoon, state, 2), ask);
      EXPECT_EQ(again.state, TickState::due) << off;
      EXPECT_EQ(again.tick_ms, kNoon) << "a late repair must not swallow the next tick";
      EXPECT_EQ(again.attempt, 3);
    }
  }
}

TEST(Tick, IsTheNextOneAfterHalfAPeriod) {
  for (const std::int64_t off : {30 * kMinute, 31 * kMinute, kHour, 5 * kHour}) {
    const Ask ask = ask_at(kNoon + off);
    for (const State state : {State::succeeded, State::failed, State::died}) {
      const Decision next = decide(run_of(kNoon, state, 3), ask);
      EXPECT_EQ(next.state, TickState::due) << off;
      EXPECT_EQ(next.attempt, 1) << off;
    }
    EXPECT_EQ(decide(run_of(kNoon, State::running), ask).state, TickState::left_out) << off;
  }
}

// Machines whose clocks differ by nearly half a period ask at each tick, in any order.
TEST(Tick, IsRunOnceWhateverTheClocksSay) {
  const std::vector<std::int64_t> clocks{0, 29 * kMinute, 10 * kMinute, 3 * kMinute, 20 * kMinute};
  std::optional<JobRun> newest;
  for (std::int64_t tick = 0; tick < 100; ++tick) {
    int runs = 0;
    for (std::size_t i = 0; i < clocks.size(); ++i) {
      const std::size_t machine = (i * 2 + static_cast<std::size_t>(tick)) % clocks.size();
      const Decision decision = decide(newest, ask_at(kNoon + tick * kHour + clocks.at(machine)));
      if (decision.state != TickState::due) continue;
      ++runs;
      newest = run_after(decision, State::succeeded);
    }
    EXPECT_EQ(runs, 1) << tick;
  }
}

// Five crontabs with the same line, on machines whose clocks are 20 s apart: each machine asks when
// its own clock shows the time, or up to 4 s later.
TEST(Tick, IsRunOnceByFiveCrontabsWhoseClocksAre20SecondsApart) {
  constexpr std::int64_t kSecond = 1000;
  constexpr std::int64_t kPeriod = 3 * kMinute;
  struct Start {
    std::int64_t true_ms;
    std::int64_t clock_ms;
    std::size_t tick;
  };
  std::vector<Start> starts;
  for (std::size_t tick = 0; tick < 100; ++tick) {
    for (std::size_t machine = 0; machine < 5; ++machine) {
      const auto late_ms = static_cast<std::int64_t>((tick * 7 + machine * 3) % 5) * kSecond;
      const std::int64_t clock_ms = kNoon + static_cast<std::int64_t>(tick) * kPeriod + late_ms;
      const std::int64_t ahead_ms = static_cast<std::int64_t>(machine) * 20 * kSecond;
      starts.push_back({.true_ms = clock_ms - ahead_ms, .clock_ms = clock_ms, .tick = tick});
    }
  }
  std::ranges::sort(starts, {}, &Start::true_ms);
  for (const std::int64_t length_ms : {kSecond, 50 * kSecond, 100 * kSecond}) {
    std::vector<int> runs(100);
    std::optional<JobRun> newest;
    std::int64_t end_ms = 0;
    for (const Start& start : starts) {
      if (newest && start.true_ms >= end_ms) newest->state = State::succeeded;
      const Ask ask{.at_ms = start.clock_ms, .every_ms = kPeriod, .attempts = 3};
      const Decision decision = decide(newest, ask);
      if (decision.state != TickState::due) continue;
      ++runs.at(start.tick);
      newest = run_after(decision, State::running);
      end_ms = start.true_ms + length_ms;
    }
    EXPECT_EQ(runs, std::vector<int>(100, 1)) << length_ms;
  }
}

TEST(Tick, ComesOnceAPeriodHoweverOftenMachinesAsk) {
  std::optional<JobRun> newest;
  int runs = 0;
  for (std::int64_t minute = 0; minute < 100 * 60; minute += 5) {
    const Decision decision = decide(newest, ask_at(kNoon + minute * kMinute));
    if (decision.state != TickState::due) continue;
    ++runs;
    newest = run_after(decision, State::succeeded);
  }
  EXPECT_GE(runs, 100);
  EXPECT_LE(runs, 101);
}

// All machines were away at noon, and one asked 20 minutes later.
TEST(Tick, ThatWasLateOnceDoesNotDateTheNextOnesLate) {
  std::optional<JobRun> newest = run_of(kNoon + 20 * kMinute, State::succeeded);
  for (int tick = 1; tick < 5; ++tick) {
    const std::int64_t asked_ms = kNoon + tick * kHour;
    const Decision decision = decide(newest, ask_at(asked_ms));
    EXPECT_EQ(decision.state, TickState::due);
    EXPECT_EQ(decision.tick_ms, asked_ms);
    newest = run_after(decision, State::succeeded);
  }
}

TEST(Tick, OfAWrongClockDoesNotEndTheJob) {
  const std::int64_t next_year = kNoon + 8760 * kHour;
  for (const State state : {State::succeeded, State::failed, State::died}) {
    const Decision decision = decide(run_of(next_year, state, 3), ask_at(kNoon));
    EXPECT_EQ(decision.state, TickState::due);
    EXPECT_EQ(decision.tick_ms, kNoon);
    EXPECT_EQ(decision.attempt, 1);
  }
  // The farthest that correct clocks can be apart, after a wait of a whole period.
  const JobRun ahead = run_of(kNoon + 2 * kHour - 1, State::succeeded);
  EXPECT_EQ(decide(ahead, ask_at(kNoon)).state, TickState::done);
}

// What a store says `after` the first reading, if the lease then has `left`.
LeaseReading reading(Duration after, Duration left, Duration ttl) {
  const Instant at = Instant() + after;
  return {at, at, std::chrono::floor<std::chrono::seconds>(std::max(left, Duration(0))), ttl};
}

TEST(LeaseOfAHolder, NeverLooksRenewedIfItOnlyRunsOut) {
  using namespace std::chrono_literals;
  for (const Duration ttl : {2s, 10s}) {
    for (Duration left = 0s; left <= ttl; left += 130ms) {
      for (Duration after = 0s; after < 3 * ttl; after += 70ms) {
        const Duration by_slow_clock = left - after * 95 / 100;
        ASSERT_FALSE(was_renewed(reading(0s, left, ttl), reading(after, by_slow_clock, ttl)));
      }
    }
  }
  EXPECT_FALSE(was_renewed(reading(0s, 900ms, 1s), reading(2s, 0s, 1s)));
  const Instant later = Instant() + 1min;
  EXPECT_FALSE(was_renewed(reading(0s, 9s, 10s), {later, later, -1s, 0s})) << "it has ended";
}

TEST(LeaseOfAHolder, LooksRenewedEvenIfTheReadingsAreEqual) {
  using namespace std::chrono_literals;
  EXPECT_TRUE(was_renewed(reading(0s, 9500ms, 10s), reading(1200ms, 9300ms, 10s)));
  EXPECT_TRUE(was_renewed(reading(0s, 7s, 10s), reading(400ms, 9900ms, 10s)));
  EXPECT_TRUE(was_renewed(reading(0s, 900ms, 1s), reading(4s, 900ms, 1s)));
}

}  // namespace
}  // namespace conclave::once
