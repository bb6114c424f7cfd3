#include <optional>
#include <string>
#include <variant>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/election/failover/commands/pause.h"
#include "conclave/election/failover/stored/entries.h"
#include "conclave/session/turn/turn_key.h"

namespace conclave::election {
namespace {

// What an operator is told by a pause whose key belongs to a candidate with this reason.
std::optional<PauseChange> pause_with(Reason leaders_reason) {
  const Keys keys("db");
  const KeyValue turn{.key = session::contender_key("db", 1, "elect", 2), .value = "a", .lease = 9};
  Entry entry;
  entry.may_pause = entry.is_paused = true;
  entry.holds = turn.key;
  entry.set_reason(leaders_reason);
  Memory memory;
  memory.pause = Pause{.since_ms = 1, .key = turn.key, .lease = turn.lease};
  const std::vector<KeyValue> own{
      {.key = keys.entry_of(turn.key), .value = entry.encode(), .lease = 1},
      {.key = keys.memory, .value = memory.put(keys.memory).value, .mod_revision = 5},
      {.key = keys.ready, .value = Signal{.key = turn.key}.encode()}};

  PauseMachine pausing({.name = "db"});
  pausing.start({});
  for (auto actions = pausing.take_actions(); !actions.empty(); actions = pausing.take_actions()) {
    for (const PauseMachine::Action& action : actions) {
      if (const auto* ended = std::get_if<PauseMachine::Ended>(&action)) {
        return ended->result.value();
      }
      if (const auto* read = std::get_if<machine::SendGet>(&action)) {
        const bool reads_queue = read->get.key == keys.queue;
        pausing.on_get({}, read->request,
                       GetResult{.revision = 7, .kvs = reads_queue ? std::vector{turn} : own});
      }
    }
  }
  return std::nullopt;
}

TEST(PauseMachine, NamesTheLeaderThatItKeeps) {
  EXPECT_EQ(pause_with(Reason::none).value().leader.value().value, "a");
}

TEST(PauseMachine, DoesNotNameALeaderWhoseDemotionIsTriedAgain) {
  EXPECT_FALSE(pause_with(Reason::demotion_fails).value().leader);
}

}  // namespace
}  // namespace conclave::election
