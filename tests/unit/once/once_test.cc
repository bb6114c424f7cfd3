#include "conclave/once/once.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/base/bytes.h"
#include "conclave/once/entries.h"
#include "conclave/session/store_calls.h"

#include "tests/support/completion.h"
#include "tests/support/forgetful_store.h"
#include "tests/support/local_store.h"

namespace conclave {
namespace {

using namespace std::chrono_literals;
using State = JobRun::State;

const std::chrono::system_clock::time_point kNoon{1'000'000h};

OnceOptions hourly(std::chrono::milliseconds after_noon = 0ms) {
  return {.every = 1h, .label = "test", .asked_at = kNoon + after_noon};
}

OnceOptions standing_by(std::chrono::milliseconds after_noon) {
  OnceOptions options = hourly(after_noon);
  options.standby = true;
  return options;
}

// One machine: a session of its own.
struct Machine {
  explicit Machine(Store& store) : session(Session::open(store).value()) {}
  Result<TickAnswer> ask(OnceOptions options, const AcquireOptions& wait = {}) {
    return Once(session, "job", std::move(options)).begin(wait);
  }
  Session session;
};

JobRun newest(Store& store) {
  return Once::list(store, "job").value().jobs.at(0).runs.at(0);
}

TEST(Once, RefusesALastingSession) {
  test::LocalStore store;
  Session session = Session::open(store, {.lasting = true}).value();
  EXPECT_EQ(Once(session, "job", hourly()).begin().error().code, Errc::invalid_argument);
}

TEST(Once, OneOfManyRunsTheJob) {
  test::LocalStore store;
  for (int tick = 0; tick < 5; ++tick) {
    std::atomic<int> runs = 0;
    std::atomic<int> left = 6;
    test::Completion<bool> all_asked;
    {
      std::vector<std::jthread> machines;
      for (int i = 0; i < 6; ++i) {
        machines.emplace_back([&, i] {
          Machine machine(store);
          Result<TickAnswer> answer = machine.ask(hourly(tick * 1h + i * 5min));
          ASSERT_TRUE(answer);
          if (--left == 0) all_asked.set(true);
          if (!answer->run) {
            EXPECT_EQ(answer->state, TickState::under_way);
            return;
          }
          ++runs;
          all_asked.wait();
          EXPECT_TRUE(answer->run->finish(0));
        });
      }
    }
    EXPECT_EQ(runs, 1);
    EXPECT_EQ(Machine(store).ask(hourly(tick * 1h + 20min))->state, TickState::done);
  }
  EXPECT_EQ(newest(store).number, 5);
}

TEST(Once, AFailedRunIsNotRepeatedUnasked) {
  test::LocalStore store;
  EXPECT_TRUE(Machine(store).ask(hourly())->run->finish(3));
  EXPECT_EQ(Machine(store).ask(hourly(1min))->state, TickState::given_up);
}

TEST(Once, AHostThatAsksWithTwoCommandsInOneTickIsTold) {
  test::LocalStore store;
  Machine machine(store);
  const auto ask = [&](std::chrono::milliseconds after_noon, const std::string& digest) {
    OnceOptions options = hourly(after_noon);
    options.command_digest = digest;
    return machine.ask(options).value();
  };
  const std::string starts = once::Keys("job").root + "starts/";
  const auto move_run_to_another_host = [&](const std::string& digest) {
    JobRun run = newest(store);
    run.info.host = "elsewhere";
    run.command_digest = digest;
    const Put put{.key = once::Keys("job").run(run.number), .value = once::encode(run)};
    const Delete own_start{.key = starts, .range_end = prefix_end(starts)};
    EXPECT_TRUE(session::commit(store, {.success = {put, own_start}}));
  };
  EXPECT_TRUE(ask(0h, "orders").run->finish(0));
  EXPECT_FALSE(ask(1min, "orders").is_other_job);
  EXPECT_TRUE(ask(1min, "users").is_other_job);
  EXPECT_FALSE(ask(1min, "").is_other_job);

  move_run_to_another_host("orders");
  EXPECT_FALSE(ask(2min, "users").is_other_job) << "hosts may spell one job differently";
  EXPECT_FALSE(ask(2min, "users").is_other_job);
  EXPECT_TRUE(ask(2min, "orders").is_other_job);

  TickAnswer next = ask(1h, "monday");
  EXPECT_FALSE(ask(2h, "tuesday").is_other_job) << "the run is that of an earlier tick";
  EXPECT_TRUE(next.run->finish(0));
  EXPECT_EQ(session::read(store, {.key = starts, .range_end = prefix_end(starts)})->count, 1);

  EXPECT_TRUE(ask(3h, "orders").run->finish(0));
  move_run_to_another_host("");  // as an earlier release writes it
  EXPECT_FALSE(ask(3h, "users").is_other_job);
  EXPECT_TRUE(ask(3h, "orders").is_other_job);
}

TEST(Once, AFailedRunIsRepeatedUpToTheLimit) {
  test::LocalStore store;
  Machine machine(store);
  std::int64_t tick_ms = 0;
  for (int attempt = 1; attempt <= 5; ++attempt) {
    Result<TickAnswer> answer = machine.ask(standing_by(attempt * 1min));
    ASSERT_TRUE(answer && answer->run) << attempt;
    EXPECT_EQ(answer->run->record().attempt, attempt);
    if (attempt == 1) tick_ms = answer->run->record().tick_ms;
    EXPECT_EQ(answer->run->record().tick_ms, tick_ms);
    // Every other run dies.
    if (attempt % 2 == 1) {
      EXPECT_TRUE(answer->run->finish(3));
    }
  }
  const Result<TickAnswer> given_up = machine.ask(standing_by(10min));
  ASSERT_TRUE(given_up);
  EXPECT_EQ(given_up->state, TickState::given_up);
  EXPECT_EQ(given_up->newest->status, 3);
  EXPECT_TRUE(machine.ask(hourly(1h))->run);
  const std::vector<JobRun> runs = Once::list(store, "job").value().jobs.at(0).runs;
  ASSERT_EQ(runs.size(), 6U);
  EXPECT_EQ(runs[0].state, State::died) << "its handle was destroyed";
  EXPECT_EQ(runs[1].state, State::failed);
  EXPECT_EQ(runs[2].state, State::died);
  EXPECT_EQ(runs[1].info.label, "test");
}

// The other machine stands by while the first runs the job.
std::optional<std::int64_t> attempt_of_standby(Store& store, int status_of_first) {
  Machine first(store);
  Result<TickAnswer> run = first.ask(hourly());
  test::Completion<bool> waiting;
  std::optional<std::int64_t> attempt;
  std::jthread standby([&] {
    OnceOptions options = hourly(1min);
    options.standby = true;
    Result<TickAnswer> answer =
        Machine(store).ask(options, {.on_wait = [&](const WaitStatus&) { waiting.set(true); }});
    if (answer->run) attempt = answer->run->record().attempt;
  });
  waiting.wait();
  EXPECT_TRUE(run->run->finish(status_of_first));
  standby.join();
  return attempt;
}

TEST(Once, WhoStandsByTakesOverOnlyAfterAFailure) {
  test::LocalStore good;
  EXPECT_EQ(attempt_of_standby(good, 0), std::nullopt);
  test::LocalStore bad;
  EXPECT_EQ(attempt_of_standby(bad, 1), 2);
}

TEST(Once, AStandbyLeavesAtItsDeadline) {
  test::LocalStore store;
  Machine first(store);
  const Result<TickAnswer> run = first.ask(hourly());
  OnceOptions options = hourly(1min);
  options.standby = true;
  const AcquireOptions wait{.deadline = BootClock::now() + 50ms};
  EXPECT_EQ(Machine(store).ask(options, wait)->state, TickState::under_way);
  options.asked_at = kNoon + 61min;
  EXPECT_EQ(Machine(store).ask(options, wait)->state, TickState::left_out);
}

TEST(Once, ASuccessCountsAlsoAfterTheLossOfTheLock) {
  test::LocalStore store;
  auto first = std::make_optional<Machine>(store);
  Result<TickAnswer> run = first->ask(hourly());
  ASSERT_TRUE(run && run->run);
  EXPECT_TRUE(first->session.close());
  EXPECT_EQ(newest(store).state, State::died);
  EXPECT_TRUE(run->run->finish(0));
  EXPECT_EQ(newest(store).state, State::succeeded);
  EXPECT_EQ(Machine(store).ask(hourly(1min))->state, TickState::done);
}

TEST(Once, KeepsTheLastRunsOfEachName) {
  test::LocalStore store;
  Session session = Session::open(store).value();
  const Lock namesake = Mutex(session, "a").acquire().value();
  for (int tick = 0; tick < 25; ++tick) {
    Result<TickAnswer> answer = Once(session, "a", hourly(tick * 1h)).begin();
    ASSERT_TRUE(answer && answer->run) << tick;
    EXPECT_TRUE(answer->run->finish(0));
  }
  EXPECT_TRUE(Once(session, "a/b", hourly()).begin()->run);
  const JobList all = Once::list(store).value();
  ASSERT_EQ(all.jobs.size(), 2U);
  EXPECT_EQ(all.jobs[0].name, "a");
  ASSERT_EQ(all.jobs[0].runs.size(), 20U);
  EXPECT_EQ(all.jobs[0].runs.front().number, 25);
  EXPECT_EQ(all.jobs[0].runs.back().number, 6);
  EXPECT_EQ(all.jobs[1].name, "a/b");
  EXPECT_EQ(Once::list(store, "a/b").value().jobs.size(), 1U);
  EXPECT_TRUE(Once::list(store, "b").value().jobs.empty());
}

TEST(Once, RefusesWhatCannotBeMeant) {
  const auto field = [](const std::string& name, const OnceOptions& options) {
    const Result<void> checked = Once::check(name, options);
    return checked ? "" : checked.error().message.substr(0, checked.error().message.find(' '));
  };
  EXPECT_EQ(field("job", hourly()), "");
  EXPECT_EQ(field("", hourly()), "name");
  EXPECT_EQ(field("a\nb", hourly()), "name");
  EXPECT_EQ(field("job", {.every = 999ms}), "every");
  EXPECT_EQ(field("job", {.every = 1h, .attempts = 0}), "attempts");
}

TEST(Once, ALostAnswerCostsNoRun) {
  test::LocalStore store;
  test::ForgetfulStore forgetful(store);
  const std::string runs = once::Keys("job").runs;
  Machine machine(forgetful);
  forgetful.lose_answers(runs);
  Result<TickAnswer> answer = machine.ask(hourly());
  ASSERT_TRUE(answer && answer->run);
  EXPECT_EQ(answer->run->record().number, 1);
  EXPECT_EQ(newest(store).state, State::running);
  forgetful.lose_answers(runs);
  EXPECT_TRUE(answer->run->finish(0));
  EXPECT_EQ(newest(store).state, State::succeeded);
  EXPECT_EQ(newest(store).number, 1);
}

TEST(Once, ALateResultNeverReplacesANewerOne) {
  test::LocalStore store;
  test::ForgetfulStore network(store);
  Machine machine(network);
  Result<TickAnswer> answer = machine.ask(hourly());
  ASSERT_TRUE(answer && answer->run);
  network.delay_next(once::Keys("job").runs);
  EXPECT_FALSE(answer->run->finish(0, 50ms));
  EXPECT_TRUE(answer->run->finish(1));
  network.deliver_delayed();
  EXPECT_EQ(newest(store).state, State::failed);
}

// Whether the job runs for a machine that asks at each of these times.
std::vector<bool> runs_at(std::chrono::milliseconds every,
                          const std::vector<std::chrono::milliseconds>& times) {
  test::LocalStore store;
  Machine machine(store);
  std::vector<bool> ran;
  for (const std::chrono::milliseconds time : times) {
    Result<TickAnswer> answer = machine.ask({.every = every, .asked_at = kNoon + time});
    ran.push_back(answer.value().run && answer->run->finish(0));
    EXPECT_EQ(machine.ask({.every = every, .asked_at = kNoon + time + 20s})->state,
              TickState::done);
  }
  return ran;
}

TEST(Once, RunsAfterEveryGapOfMoreThanHalfAPeriod) {
  using namespace std::chrono;
  std::vector<milliseconds> monthly;
  for (year_month month = 2027y / January; month < 2031y / January; month += months(1)) {
    monthly.emplace_back(sys_days(month / 1).time_since_epoch());
  }
  EXPECT_EQ(runs_at(744h, monthly), std::vector<bool>(48, true));
  for (const milliseconds gap : {32min, 40min, 59min}) {
    std::vector<milliseconds> times;
    for (int i = 0; i < 70; ++i) times.push_back(i * gap);
    EXPECT_EQ(runs_at(1h, times), std::vector<bool>(70, true)) << gap.count();
  }
}

TEST(Once, RunsOnceAPeriodForThoseWhoAskMoreOften) {
  for (const int asks_an_hour : {2, 3, 12}) {
    std::vector<std::chrono::milliseconds> times;
    for (int i = 0; i < 20 * asks_an_hour; ++i) times.push_back(i * 60min / asks_an_hour + i * 5ms);
    const auto runs = std::ranges::count(runs_at(1h, times), true);
    EXPECT_TRUE(runs == 20 || runs == 21) << asks_an_hour << ": " << runs;
  }
}

TEST(Once, EachPeriodThatIsLeftOutIsRecordedOnce) {
  test::LocalStore store;
  Machine first(store);
  Result<TickAnswer> hung = first.ask(hourly());
  for (int tick = 1; tick <= 3; ++tick) {
    for (int machine = 0; machine < 3; ++machine) {
      const TickAnswer answer = Machine(store).ask(hourly(tick * 1h + machine * 1min)).value();
      EXPECT_EQ(answer.state, TickState::left_out);
      EXPECT_EQ(answer.first_to_notice, machine == 0);
    }
  }
  EXPECT_TRUE(hung->run->finish(0));
  EXPECT_EQ(newest(store).left_out, 3);
  EXPECT_EQ(newest(store).left_out_ms, newest(store).tick_ms + 3 * 3'600'000);
}

TEST(Once, AFullStoreRepeatsNoRun) {
  test::LocalStore store;
  Machine first(store);
  Machine second(store);
  Result<TickAnswer> run = first.ask(hourly());
  store.set_full(true);
  EXPECT_EQ(run->run->finish(0, 1ms).error().code, Errc::resource_exhausted);
  EXPECT_EQ(second.ask(hourly(1min))->state, TickState::under_way);
  std::jthread makes_room([&] {
    std::this_thread::sleep_for(50ms);
    store.set_full(false);
  });
  EXPECT_TRUE(run->run->finish(0, 60s));
  EXPECT_EQ(second.ask(hourly(2min))->state, TickState::done);
}

TEST(Once, AnObjectThatIsKeptReadsTheClockAtEachCall) {
  test::LocalStore store;
  Machine machine(store);
  Once job(machine.session, "job", {.every = 1s});
  TickAnswer first = job.begin().value();
  ASSERT_TRUE(first.run && first.run->finish(0));
  const std::chrono::system_clock::time_point tick(1ms * first.run->record().tick_ms);
  while (std::chrono::system_clock::now() < tick + 600ms) std::this_thread::sleep_for(10ms);
  EXPECT_EQ(job.begin().value().state, TickState::due);
}

}  // namespace
}  // namespace conclave
