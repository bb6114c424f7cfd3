#include "conclave/cli/semaphore/semaphore_text.h"

#include <gtest/gtest.h>

#include "conclave/runner/permit/semaphore_policy.h"

namespace conclave::cli {
namespace {

using namespace std::chrono_literals;

SemaphoreState rollout() {
  SemaphoreState state{
      .revision = 7, .limit = {.total = {3}, .zone = Share{1}, .failure_budget = 2}, .failures = 1};
  state.holders = {
      {.id = "web-1",
       .zone = "r1",
       .durable = true,
       .deadline_ms = 99,
       .overdue = true,
       .info = {"apt", "web-1", 41, 0},
       .age = 12min},
      {.id = "+1f", .weight = 2, .slot = 1, .info = {"apt", "web-2", 42, 0}, .age = 3s}};
  state.queue = {{.position = 1, .zone = "r1", .info = {"apt", "web-3", 43, 0}, .age = 9s}};
  state.unfinished = {{.id = "web-4", .reason = "exit status 1", .info = {"apt", "web-4", 44, 0}}};
  return state;
}

TEST(SemaphoreText, ShowsHoldersWaitersAndUnfinishedRuns) {
  EXPECT_EQ(semaphore_text("up", rollout()),
            "up: 3 of 3 held, 1 waiting, 1 failed, 1 unfinished\n"
            "  limit 3, 1 in each zone, until 2 have failed\n"
            "  holds slot 0  web-1:41 (apt)  12 min  id web-1, zone r1, durable, overdue\n"
            "  holds slot 1  web-2:42 (apt)  3 s     id +1f, weight 2\n"
            "  waits 1st     web-3:43 (apt)  9 s     zone r1\n"
            "  unfinished    web-4:44 (apt)  -       id web-4: exit status 1\n");
  EXPECT_EQ(semaphore_line("up", rollout()),
            "up: 3 of 3 held by web-1, web-2:42 (apt); 1 waiting, 1 failed, 1 unfinished\n");
}

TEST(SemaphoreText, TellsAWaiterWhatItWaitsFor) {
  PermitWait wait{.position = 2, .state = rollout()};
  EXPECT_EQ(runner::waiting_text("up", wait, {}),
            "waiting for up: 3 of 3 held, the oldest by web-1:41 (apt), 12 min; you are 2nd");
  EXPECT_EQ(runner::obstacle_text(wait.state, {.weight = 2}),
            "3 of 3 held, and 2 needed, the oldest by web-1:41 (apt), 12 min");
  EXPECT_EQ(runner::obstacle_text(wait.state, {.zone = "r1"}),
            "1 of 1 held in zone r1, the oldest by web-1:41 (apt), 12 min");
  EXPECT_EQ(runner::obstacle_text(wait.state, {.id = "web-1"}),
            "web-1 is in already, as web-1:41 (apt), 12 min");
  wait.state.frozen = true;
  wait.state.frozen_reason = "a storm\n";
  EXPECT_EQ(runner::waiting_text("up", wait, {}), "waiting for up: frozen: a storm?; you are 2nd");
}

TEST(SemaphoreText, IsOneObjectInJson) {
  SemaphoreState state = rollout();
  state.holders.pop_back();
  EXPECT_EQ(semaphore_json("up", state),
            R"({"name":"up","revision":7,"limit":{"total":"3","total_weight":3,"zone":"1",)"
            R"("zone_weight":1,"fleet":0,"failure_budget":2},"used":1,"frozen":false,)"
            R"("frozen_reason":"","failures":1,"holders":[{"id":"web-1","slot":0,"weight":1,)"
            R"("zone":"r1","durable":true,"deadline_ms":99,"overdue":true,"host":"web-1","pid":41,)"
            R"("label":"apt","age_ms":720000}],"queue":[{"position":1,"weight":1,"zone":"r1",)"
            R"("host":"web-3","pid":43,"label":"apt","age_ms":9000}],"unfinished":[{"id":"web-4",)"
            R"("reason":"exit status 1","host":"web-4","pid":44,"label":"apt"}]})"
            "\n");
}

}  // namespace
}  // namespace conclave::cli
