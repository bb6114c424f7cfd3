// The schedules of docs/once.md, with the periods that it advises.

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>

#include <gtest/gtest.h>

#include "conclave/once/summary.h"
#include "conclave/once/tick.h"

namespace conclave::once {
namespace {

constexpr std::int64_t kCronHourMs = 3'600'000;

bool is_workday(std::chrono::sys_days day) {
  return std::chrono::weekday(day).iso_encoding() <= 5;
}

// Three machines whose clocks differ start the job. Returns how many of them run it.
int start_everywhere(JobRecord& job, std::int64_t now_ms, std::int64_t every_ms) {
  int runs = 0;
  for (const std::int64_t skew_ms : {0, -40'000, 40'000}) {
    const auto newest = job.runs.empty() ? std::nullopt : std::optional(job.runs.front());
    const Decision next = decide(newest, {.at_ms = now_ms + skew_ms, .every_ms = every_ms});
    if (next.state != TickState::due) continue;
    ++runs;
    job.runs.insert(job.runs.begin(), JobRun{.tick_ms = next.tick_ms,
                                             .regular_ms = next.regular_ms,
                                             .state = JobRun::State::succeeded,
                                             .info = {.label = "", .host = "", .since_ms = now_ms},
                                             .every_ms = every_ms});
    if (std::ssize(job.runs) > kKeptRuns) job.runs.pop_back();
    job.last_success_ms = now_ms;
  }
  return runs;
}

bool is_problem_at(const JobRecord& job, std::int64_t now_ms) {
  summary::Summary out = summarize(job);
  add_missed_periods(out, "job", now_ms);
  return std::ranges::any_of(out.findings, &summary::Finding::is_problem);
}

TEST(Schedule, ASkippedStartIsANoticeUntilItsScheduleRunsOrStops) {
  constexpr std::int64_t kDayMs = 24 * kCronHourMs;
  const auto findings = [](std::int64_t every_ms, const JobRun& newest, std::int64_t after_ms) {
    summary::Summary out = summarize(JobRecord{{newest}});
    const SkippedStart start{{.label = "", .host = "a", .since_ms = 5}, every_ms, kCronHourMs, 7};
    add_skipped_start(out, decode_skipped(encode(start)), 5 + after_ms);
    EXPECT_TRUE(std::ranges::none_of(out.findings, &summary::Finding::is_problem));
    return out.findings.size();
  };
  const JobRun hourly{.number = 8, .every_ms = kCronHourMs};
  EXPECT_EQ(findings(kDayMs, hourly, kDayMs), 1U);
  EXPECT_EQ(findings(kDayMs, hourly, 36 * kCronHourMs), 0U);
  EXPECT_EQ(findings(7 * kDayMs, hourly, 7 * kDayMs), 1U);
  EXPECT_EQ(findings(28 * kDayMs, hourly, 8 * kDayMs), 0U);
  EXPECT_EQ(findings(kDayMs, {.number = 8, .every_ms = kDayMs}, 0), 0U);
  EXPECT_EQ(findings(kDayMs, {.number = 6, .every_ms = kDayMs}, 0), 1U);
}

// The rule of the alert ConclaveJobLate.
bool is_late_at(const JobRecord& job, std::int64_t now_ms) {
  return now_ms - job.last_success_ms >
         std::max(26 * kCronHourMs, summarize(job).gauges.at(1) * 1000);
}

// For a year, each start runs once, and nothing raises an alarm. Then the crontabs are lost.
void expect_quiet_year(std::int64_t every_hours, std::int64_t late_after_hours,
                       bool (*starts)(std::chrono::sys_days day, int hour)) {
  const std::chrono::sys_days begin = std::chrono::year(2027) / 2 / 1;
  for (const int zone_hours : {-11, 0, 13}) {
    JobRecord job;
    for (int hour = 0; hour < 365 * 24; ++hour) {
      if (!starts(begin + std::chrono::days(hour / 24), hour % 24)) continue;
      const std::int64_t now_ms =
          ((begin.time_since_epoch().count() * 24) + hour - zone_hours) * kCronHourMs;
      ASSERT_TRUE(job.runs.empty() || !is_problem_at(job, now_ms)) << hour;
      ASSERT_TRUE(job.runs.empty() || !is_late_at(job, now_ms)) << hour;
      ASSERT_EQ(start_everywhere(job, now_ms, every_hours * kCronHourMs), 1) << hour;
    }
    EXPECT_TRUE(is_late_at(job, job.last_success_ms + (late_after_hours * kCronHourMs)));
    EXPECT_TRUE(is_problem_at(job, job.last_success_ms + (4 * late_after_hours * kCronHourMs)));
  }
}

TEST(Schedule, EveryDay) {
  expect_quiet_year(24, 27, [](std::chrono::sys_days, int hour) { return hour == 2; });
}

TEST(Schedule, Weekdays) {
  expect_quiet_year(
      24, 81, [](std::chrono::sys_days day, int hour) { return is_workday(day) && hour == 2; });
}

TEST(Schedule, OfficeHours) {
  expect_quiet_year(1, 81, [](std::chrono::sys_days day, int hour) {
    return is_workday(day) && hour >= 9 && hour <= 17;
  });
}

TEST(Schedule, Months) {
  expect_quiet_year(28L * 24, 35L * 24, [](std::chrono::sys_days day, int hour) {
    return std::chrono::year_month_day(day).day() == std::chrono::day(1) && hour == 2;
  });
}

TEST(Schedule, ExcusesNoFailure) {
  JobRecord job;
  ASSERT_EQ(start_everywhere(job, 30 * kCronHourMs, kCronHourMs), 1);  // on a Friday
  EXPECT_FALSE(is_late_at(job, 60 * kCronHourMs));
  job.runs.front().state = JobRun::State::failed;
  EXPECT_TRUE(is_late_at(job, 60 * kCronHourMs));
}

}  // namespace
}  // namespace conclave::once
