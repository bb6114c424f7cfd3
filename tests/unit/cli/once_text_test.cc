#include "conclave/cli/once/once_text.h"

#include <cstdlib>
#include <ctime>

#include <gtest/gtest.h>

#include "conclave/runner/policies/once_text.h"

namespace conclave::cli {
namespace {

using namespace std::chrono_literals;

JobRun run_on_web3(JobRun::State state, std::chrono::milliseconds duration) {
  JobRun run{.number = 7, .tick_ms = 1'760'000'400'000, .state = state, .duration = duration};
  run.info = {.label = "report.sh", .host = "web-3", .pid = 4711, .since_ms = 1'760'000'401'000};
  return run;
}

TEST(OnceText, SaysWhyAJobDoesNotRunHere) {
  TickAnswer answer{.state = TickState::done};
  answer.newest = run_on_web3(JobRun::State::succeeded, 220s);
  EXPECT_EQ(runner::not_here_text("report", answer),
            "report is done: web-3:4711 (report.sh) ran it in 3 min 40 s");
  answer.state = TickState::under_way;
  EXPECT_EQ(runner::not_here_text("report", answer),
            "report is under way: web-3:4711 (report.sh) runs it");
  answer.newest.reset();
  EXPECT_EQ(runner::not_here_text("report", answer),
            "report is under way: another machine runs it");
}

TEST(OnceText, SaysWhichRunAnEarlyOneReplaces) {
  ::setenv("TZ", "UTC", 1);  // NOLINT(concurrency-mt-unsafe): one thread
  ::tzset();
  JobRun run = run_on_web3(JobRun::State::running, 0ms);
  run.regular_ms = run.tick_ms + 2'000;
  EXPECT_EQ(runner::early_text("backup", run), "");
  run.regular_ms = run.tick_ms + 3'600'000;
  EXPECT_EQ(runner::early_text("backup", run),
            "this run of backup takes the place of the one at 2025-10-09 10:00:00");
}

TEST(OnceText, ListsRunsInTheReadersTimeZone) {
  ::setenv("TZ", "UTC-2", 1);  // NOLINT(concurrency-mt-unsafe): one thread
  ::tzset();
  JobList list{.revision = 9};
  list.jobs.push_back({.name = "report"});
  std::vector<JobRun>& runs = list.jobs.front().runs;
  runs.push_back(run_on_web3(JobRun::State::succeeded, 120ms));
  runs.push_back(run_on_web3(JobRun::State::failed, 2h + 5min));
  runs.back().status = 3;
  runs.push_back(run_on_web3(JobRun::State::died, 0ms));
  EXPECT_EQ(jobs_text("report", list),
            "report\n"
            "  2025-10-09 11:00:00  succeeded     120 ms       web-3:4711 (report.sh)\n"
            "  2025-10-09 11:00:00  failed (3)    2 h 5 min    web-3:4711 (report.sh)\n"
            "  2025-10-09 11:00:00  died          -            web-3:4711 (report.sh)\n");
}

TEST(OnceText, JsonLeavesOutWhatNobodyKnows) {
  JobList list{.revision = 9};
  list.jobs.push_back({.name = "a\"b", .runs = {run_on_web3(JobRun::State::died, 0ms)}});
  EXPECT_EQ(jobs_json(list),
            R"({"revision":9,"jobs":[{"name":"a\"b","runs":[{"number":7,"tick_ms":1760000400000,)"
            R"("attempt":1,"state":"died","began_ms":1760000401000,"host":"web-3","pid":4711,)"
            R"("label":"report.sh","fence":0}]}]})"
            "\n");
}

}  // namespace
}  // namespace conclave::cli
