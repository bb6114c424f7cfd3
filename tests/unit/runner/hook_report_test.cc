#include "conclave/runner/health/hook_report.h"

#include <fstream>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/base/text/utf8.h"
#include "conclave/failover/rules/alone.h"
#include "conclave/runner/health/monitor.h"
#include "conclave/runner/hooks/note_keeper.h"

namespace conclave::runner {
namespace {

using Texts = std::vector<std::string>;

TEST(HookReportTest, KeepsTextsShortPrintableAndFew) {
  HookReport report;
  for (const char* line : {"warning a\x1b[2J\r", "warning a\x1b[2J", "warning", "warning b",
                           "warning c", "warning d", "warning e"}) {
    EXPECT_TRUE(report.add_line(line));
  }
  EXPECT_EQ(report.warnings, (Texts{"a?[2J", "b", "c", "d"}));
  report.add_line("error " + std::string(299, 'x') + "\xc3\xa4" + std::string(500, 'y'));
  EXPECT_TRUE(is_utf8(report.error));
  EXPECT_EQ(report.error.find('y'), std::string::npos);
  EXPECT_FALSE(report.add_line("errors abound"));
}

TEST(HookReportTest, TakesTheLinesAboutTheData) {
  HookReport report;
  for (const char* line :
       {"copies 3", "copies 2", "copies 4", "replay-lag 5000000000", "former-history a",
        "former-history a", "former-history", "former-history b", "watch-pid -1"}) {
    EXPECT_TRUE(report.add_line(line)) << line;
  }
  EXPECT_EQ(report.copies, 2);
  EXPECT_EQ(report.replay_lag, 5'000'000'000);
  EXPECT_EQ(report.former_histories, (Texts{"a", "b"}));
  EXPECT_EQ(report.watched_pid, 0);
  report.add({});
  EXPECT_EQ(report.copies, 2);
  report.add_line("copies many");
  EXPECT_EQ(report.copies, 1);
}

TEST(HookReportTest, FileIsReadWhileItGrowsAndAfterItWasEmptied) {
  ReportFile file;
  const std::string path = file.named_in({}).at(0).second;
  std::ofstream(path, std::ios::app) << "warning a long first line\nprog";
  EXPECT_FALSE(file.has_new_progress());
  std::ofstream(path, std::ios::app) << "ress\n";
  EXPECT_TRUE(file.has_new_progress());
  EXPECT_FALSE(file.has_new_progress());
  std::ofstream(path) << "error unended";
  const HookReport report = file.take();
  EXPECT_EQ(report.error, "unended");
  EXPECT_EQ(report.warnings, Texts{"a long first line"});
  EXPECT_EQ(file.take().error, "");
}

TEST(HookReportTest, MonitorAnswersWithHealthAndPosition) {
  MonitorResponse answer;
  for (const char* line : {"ok", "ok 1 2", "ok 1.5", "good 1", "ok 99999999999999999999", "7"}) {
    EXPECT_FALSE(answer.take_line(line)) << line;
  }
  ASSERT_TRUE(answer.take_line("fail -7\r"));
  EXPECT_EQ(answer.health, MonitorResponse::Health::fail);
  EXPECT_EQ(answer.position, -7);
  ASSERT_TRUE(answer.take_line("ok -"));
  EXPECT_EQ(answer.health, MonitorResponse::Health::ok);
  EXPECT_EQ(answer.position, std::nullopt);
}

TEST(NoteKeeperTest, CauseOfFailedPromotionOutlastsItsDemotion) {
  NoteKeeper keeper(3);
  keeper.on_hook_end(HookJob::promote, {.error = "no WAL", .warnings = {"low on disk"}});
  EXPECT_EQ(keeper.notes().warnings, Texts{"low on disk"});
  keeper.on_hook_end(HookJob::demote, {});
  EXPECT_EQ(keeper.notes().hook_error, "on-leader: no WAL");
  keeper.on_hook_end(HookJob::follow, {});
  EXPECT_EQ(keeper.notes(), election::ServiceNotes());
}

TEST(NoteKeeperTest, TheCopiesHoldUntilTheRoleChanges) {
  NoteKeeper keeper(3);
  keeper.on_check({.is_last_resort = true, .copies = 1}, /*is_healthy=*/true);
  keeper.on_check({.error = "refused", .warnings = {"a slot"}}, /*is_healthy=*/true);
  EXPECT_TRUE(keeper.notes().is_last_resort);
  keeper.on_check({}, /*is_healthy=*/true);
  EXPECT_EQ(keeper.notes().copies, 1);
  keeper.on_hook_end(HookJob::follow, {});
  EXPECT_EQ(keeper.notes(), election::ServiceNotes());
}

TEST(NoteKeeperTest, ALastResortCommitsWithTooFewUntilItReportsItsCopies) {
  NoteKeeper keeper(3);
  keeper.on_hook_end(HookJob::promote, {});
  HookReport report{.is_last_resort = true};
  keeper.on_check(report, /*is_healthy=*/true);
  keeper.on_check({.error = "refused", .warnings = {"a slot"}}, /*is_healthy=*/true);
  EXPECT_TRUE(election::commits_with_too_few(keeper.notes(), 2));
  EXPECT_TRUE(keeper.notes().awaits_copies);
  report.add_line("copies 2");
  keeper.on_check(report, /*is_healthy=*/true);
  EXPECT_FALSE(election::commits_with_too_few(keeper.notes(), 2));
  EXPECT_FALSE(keeper.notes().awaits_copies);
}

TEST(NoteKeeperTest, NoAcknowledgerDiffersFromNoReport) {
  NoteKeeper keeper(3);
  HookReport of_folder;
  of_folder.add_line("acknowledgers 0");
  HookReport of_round;
  of_round.add(of_folder);
  of_round.add({});
  keeper.on_check(of_round, /*is_healthy=*/true);
  EXPECT_TRUE(keeper.notes().counts_acknowledgers);
  keeper.on_check({}, /*is_healthy=*/true);
  EXPECT_FALSE(keeper.notes().counts_acknowledgers);
}

TEST(NoteKeeperTest, OneBadRoundChangesNoNote) {
  NoteKeeper keeper(2);
  keeper.on_check({.warnings = {"a slot"}}, /*is_healthy=*/true);
  const election::ServiceNotes before = keeper.notes();
  keeper.on_check({.error = "refused", .cannot_reach_leader = true}, /*is_healthy=*/true);
  EXPECT_EQ(keeper.notes(), before);
  keeper.on_check({.error = "refused", .cannot_reach_leader = true}, /*is_healthy=*/false);
  EXPECT_EQ(keeper.notes().check_error, "refused");
  EXPECT_TRUE(keeper.notes().cannot_reach_leader);
  keeper.on_check({}, /*is_healthy=*/true);
  EXPECT_EQ(keeper.notes(), election::ServiceNotes());
}

}  // namespace
}  // namespace conclave::runner
