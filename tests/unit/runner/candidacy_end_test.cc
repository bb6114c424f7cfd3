#include <csignal>

#include <gtest/gtest.h>

#include "conclave/runner/hooks/candidacy.h"

namespace conclave::runner {
namespace {

TEST(CandidacyEnd, EachWayToEndHasItsOutcome) {
  using enum election::StopReason;
  using enum CandidacyEnd::Kind;
  const struct {
    CandidacyEnding ending;
    CandidacyEnd::Kind kind;
    int status = 0;
    int signal = 0;
  } cases[] = {
      {{}, wait_failed},
      {{.signal = SIGTERM}, plain, 0, SIGTERM},
      {{.stays = true, .signal = SIGTERM}, plain},
      {{.owes_demotion = true, .stays = true, .signal = SIGTERM}, undemoted, 1},
      {{.last_term = quit, .owes_demotion = true, .command_ended_itself = true}, undemoted, 1},
      {{.last_term = quit, .guardian_failed = true}, plain, 1},
      {{.last_term = quit, .signal = SIGINT}, plain},
      {{.last_term = quit, .stays = true, .command_ended_itself = true}, of_command},
      {{.last_term = quit, .command_started = true, .signal = SIGTERM}, of_command},
      {{.last_term = quit, .stays = true, .command_started = true, .signal = SIGTERM}, plain},
      {{.last_term = hand_over}, plain},
      {{.last_term = hand_over, .has_command = true, .command_started = true}, gave_up, 121},
      {{.last_term = promotion_failed}, gave_up, 1},
      {{.last_term = unhealthy}, gave_up, 121},
      {{.last_term = out_of_time}, gave_up, 121},
      {{.last_term = lost}, gave_up, 121},
  };
  for (const auto& each : cases) {
    SCOPED_TRACE(&each - cases);
    const CandidacyEnd end = end_of(each.ending);
    EXPECT_EQ(end.kind, each.kind);
    EXPECT_EQ(end.outcome.status, each.status);
    EXPECT_EQ(end.outcome.signal, each.signal);
  }
}

}  // namespace
}  // namespace conclave::runner
