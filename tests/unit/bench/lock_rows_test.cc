#include "conclave/bench/locks/lock_rows.h"

#include <algorithm>
#include <functional>
#include <random>

#include <gtest/gtest.h>

#include "conclave/bench/locks/lock_workloads.h"
#include "conclave/bench/report/report.h"

namespace conclave::bench {
namespace {

LockRow lock_row_named(const std::string& name) {
  return lock_rows(Parameters(), {name}).at(0);
}

double metric_of(const Row& row, const std::string& name) {
  const auto found = std::ranges::find(row.metrics, name, &Metric::name);
  return found == row.metrics.end() ? -1 : found->value;
}

std::vector<std::string> failures_of(const std::string& name, const LockFigures& figures) {
  Row row = row_of(lock_row_named(name), figures);
  row.id.insert(0, "W31/");
  Results results(1);
  results.add(0, row);
  return all_failures(results);
}

// Measures as the workload does. The release always makes 1,000 turns a second.
LockFigures pairs_of_runs(const std::function<double()>& our_rate) {
  LockFigures figures;
  LibraryRuns& runs = figures.on_conclaved;
  runs.puts_per_second = {4'000};
  for (int pair = 0; pair < 3 || needs_another_pair(runs, "lock:1"); ++pair) {
    runs.ours["lock:1"].push_back({.round = "lock:1", .rate = our_rate()});
    runs.release["lock:1"].push_back({.round = "lock:1", .rate = 1'000});
  }
  return figures;
}

TEST(LockRows, ALossAgainstTheReleaseFailsTheRun) {
  const LockFigures figures = pairs_of_runs([] { return 850; });
  EXPECT_EQ(std::ssize(figures.on_conclaved.ours.at("lock:1")), kPairsOfALoss);
  ASSERT_EQ(failures_of("lock-1", figures).size(), 1U);
  EXPECT_TRUE(failures_of("lock-1", figures)[0].starts_with("W31/lock-1: "));
}

TEST(LockRows, OneLuckyRunDoesNotHideALoss) {
  const LockFigures figures =
      pairs_of_runs([run = 0]() mutable { return ++run == 2 ? 1'100 : 700; });
  EXPECT_EQ(failures_of("lock-1", figures).size(), 1U);
}

TEST(LockRows, ASmallDifferenceNeedsNoFurtherRuns) {
  const LockFigures figures = pairs_of_runs([] { return 950; });
  EXPECT_EQ(figures.on_conclaved.ours.at("lock:1").size(), 3U);
  EXPECT_TRUE(failures_of("lock-1", figures).empty());
}

TEST(LockRows, NoiseOfAQuarterFailsNoRun) {
  std::mt19937 random(1);  // NOLINT(bugprone-random-generator-seed): a failure must repeat
  const auto noisy = [&] { return 750 + static_cast<double>(random() % 500); };
  for (int run = 0; run < 1'000; ++run) {
    ASSERT_TRUE(failures_of("lock-1", pairs_of_runs(noisy)).empty()) << run;
  }
}

TEST(LockRows, ALossOfAFifthIsMostlyFoundDespiteThatNoise) {
  std::mt19937 random(1);  // NOLINT(bugprone-random-generator-seed): a failure must repeat
  const auto noisy = [&] { return 0.8 * (750 + static_cast<double>(random() % 500)); };
  int found = 0;
  for (int run = 0; run < 1'000; ++run) {
    if (!failures_of("lock-1", pairs_of_runs(noisy)).empty()) ++found;
  }
  EXPECT_GT(found, 600);
}

TEST(LockRows, AMissedTargetIsShownAndFailsNothing) {
  LockFigures figures;
  figures.on_conclaved.puts_per_second = {3'000, 4'000, 9'000};
  figures.on_conclaved.ours["permits:64:32"] = {{.round = {}, .rate = 1'000}};
  figures.curator["permits:64:32"] = {{.round = {}, .rate = 500}};
  const Row row = row_of(lock_row_named("permits"), figures);
  EXPECT_EQ(metric_of(row, kShareOfLimit), 0.5);
  EXPECT_EQ(metric_of(row, kTimesCurator), 2);
  EXPECT_EQ(judge(*find_floor("W31/permits", kTimesCurator), 2, 0), Verdict::missed);
  EXPECT_TRUE(row.title.ends_with("(left out: the last release)")) << row.title;
  EXPECT_TRUE(failures_of("permits", figures).empty());
}

TEST(LockRows, ATurnBesideManyHoldersIsComparedWithOneBesideFew) {
  LockFigures figures;
  figures.on_conclaved.puts_per_second = {4'000};
  figures.on_conclaved.ours["try:10"] = {{.round = {}, .p50_us = 500, .client_cpu_us = 200}};
  figures.on_conclaved.ours["try:1000"] = {{.round = {}, .p50_us = 1'000, .client_cpu_us = 800}};
  const Row row = row_of(lock_row_named("try-many"), figures);
  EXPECT_EQ(metric_of(row, kTimeGrowth), 2);
  EXPECT_EQ(metric_of(row, kCpuGrowth), 4);
}

TEST(LockRows, ANameChoosesItsRowOrItsFamily) {
  EXPECT_EQ(lock_rows(Parameters(), {"lock-1"}).size(), 1U);
  EXPECT_EQ(lock_rows(Parameters(), {"lock", "try"}).size(), 4U + 2U);
  EXPECT_TRUE(names_a_lock_row(Parameters(), "tries"));
  EXPECT_FALSE(names_a_lock_row(Parameters(), "permit"));
  EXPECT_FALSE(names_a_lock_row(Parameters(), ""));
}

}  // namespace
}  // namespace conclave::bench
