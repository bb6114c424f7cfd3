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
  const LockRow row = lock_row_named("lock-1");
  const Parameters parameters;
  for (int turn = 0; !next_to_run(row, figures, turn, parameters).empty(); ++turn) {
    runs.ours["lock:1"].push_back({.rate = our_rate()});
    runs.release["lock:1"].push_back({.rate = 1'000});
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
  EXPECT_EQ(figures.on_conclaved.ours.at("lock:1").size(), 5U);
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
  figures.on_conclaved.ours["permits:64:32"] = {{.rate = 1'000}};
  figures.curator["permits:64:32"] = {{.rate = 500}};
  const Row row = row_of(lock_row_named("permits"), figures);
  EXPECT_EQ(metric_of(row, kShareOfLimit), 0.5);
  EXPECT_DOUBLE_EQ(metric_of(row, kTimesCurator), 2);
  EXPECT_EQ(judge(*find_floor("W31/permits", kTimesCurator), 2, 0), Verdict::missed);
  EXPECT_TRUE(row.title.ends_with("(left out: the last release)")) << row.title;
  EXPECT_TRUE(failures_of("permits", figures).empty());
}

TEST(LockRows, ATurnBesideManyHoldersIsComparedWithOneBesideFew) {
  LockFigures figures;
  figures.on_conclaved.puts_per_second = {4'000};
  figures.on_conclaved.ours["try:10"] = {{.p50_us = 500, .client_cpu_us = 200}};
  figures.on_conclaved.ours["try:1000"] = {{.p50_us = 1'000, .client_cpu_us = 800}};
  const Row row = row_of(lock_row_named("try-many"), figures);
  EXPECT_EQ(metric_of(row, kTimeGrowth), 2);
  EXPECT_EQ(metric_of(row, kCpuGrowth), 4);
}

TEST(LockRows, OnlyTheBetterPeerRunsOnUntilTheSpreadIsUnderAFifth) {
  const LockRow row = lock_row_named("lock-1");
  LockFigures figures;
  figures.on_conclaved.puts_per_second = {4'000};
  const auto add_turn = [&](double our_rate) {
    figures.on_conclaved.ours[row.round].push_back({.rate = our_rate, .client_cpu_us = 1});
    figures.curator[row.round].push_back({.rate = 500});
  };
  figures.go[row.round].assign(5, {.rate = 400});
  for (const double rate : {800, 1'250, 800, 1'250, 1'000}) add_turn(rate);
  const std::vector<const LockRuns*> both{&figures.curator, &figures.on_conclaved.ours};
  int turn = 5;
  for (; !next_to_run(row, figures, turn, Parameters()).empty(); ++turn) {
    EXPECT_EQ(next_to_run(row, figures, turn, Parameters()), both);
    add_turn(1'000);
  }
  EXPECT_EQ(turn, 11);
  EXPECT_NEAR(metric_of(row_of(row, figures), kTimesBetterPeer), 2, 1e-9);
  EXPECT_NEAR(metric_of(row_of(row, figures), kSpread), 0.19, 0.005);
}

TEST(LockRows, TheLimitInZonesFollowsFromTheDelays) {
  const auto ms_per_turn = [](const char* round) {
    return 1'000 / limit_in_zones(round, {.round_trip_us = 2'000, .sync_us = 1'000});
  };
  EXPECT_DOUBLE_EQ(ms_per_turn("put:1"), 3);
  EXPECT_DOUBLE_EQ(ms_per_turn("put:1@follower"), 3);
  EXPECT_DOUBLE_EQ(ms_per_turn("read:1"), 2);
  EXPECT_DOUBLE_EQ(ms_per_turn("read:1@follower"), 2);
  EXPECT_DOUBLE_EQ(ms_per_turn("lock:1"), 6);
  EXPECT_DOUBLE_EQ(ms_per_turn("lock:1@follower"), 6);
  EXPECT_DOUBLE_EQ(ms_per_turn("leave:1@follower"), 3);
  EXPECT_DOUBLE_EQ(ms_per_turn("lock:2"), 3);
  EXPECT_DOUBLE_EQ(ms_per_turn("write:2"), 3);
  EXPECT_DOUBLE_EQ(ms_per_turn("lock:16"), 3);
  EXPECT_DOUBLE_EQ(ms_per_turn("names:64"), 6 / 64.0);
}

TEST(LockRows, InZonesTheLibraryGetsItsNearestMemberLast) {
  LockSystem system{"", {}, {.ports = {1, 2, 3}, .pids = {}, .distant_ports = {7, 8, 9}}};
  EXPECT_EQ(endpoints_for(system, "lock:1@follower"), "127.0.0.1:2,127.0.0.1:3,127.0.0.1:1");
  system.gets_all_members = true;
  EXPECT_TRUE(endpoints_for(system, "lock:1").starts_with("127.0.0.1:8+127.0.0.1:9+127.0.0.1:1,"));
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
