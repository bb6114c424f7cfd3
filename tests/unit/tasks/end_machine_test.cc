#include "conclave/tasks/end_machine.h"

#include <gtest/gtest.h>

namespace conclave::tasks {
namespace {

TEST(EndOutcome, IsInferredFromTheTasksRemainingKeys) {
  using enum EndOutcome;
  struct Row {
    const char* situation;
    EndTraces traces;
    EndOutcome of_finish;
    EndOutcome of_failure;  // and of a put-back
  };
  for (const Row& row : {
           Row{"this attempt has finished", {.has_finished = true}, written, not_written},
           Row{"the task has moved on", {.is_queued = true}, not_written, written},
           Row{"a later attempt has finished", {.has_other_finished = true}, not_written, written},
           Row{"the attempt counts as a death",
               {.is_queued = true, .is_abandoned = true, .has_outlived_claim = true},
               not_written,
               not_written},
           Row{"the task has moved on during an outage",
               {.is_queued = true, .has_outlived_claim = true},
               not_written,
               unknown},
           Row{"the queue has forgotten the task", {.has_outlived_claim = true}, unknown, unknown},
       }) {
    EXPECT_EQ(outcome_of(End::Kind::finish, row.traces), row.of_finish) << row.situation;
    EXPECT_EQ(outcome_of(End::Kind::fail, row.traces), row.of_failure) << row.situation;
    EXPECT_EQ(outcome_of(End::Kind::put_back, row.traces), row.of_failure) << row.situation;
  }
}

}  // namespace
}  // namespace conclave::tasks
