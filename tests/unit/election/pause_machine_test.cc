#include <chrono>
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
  const KeyValue turn{.key = session::contender_key("db", 1, session::TurnKind::election, 2),
                      .value = "a",
                      .lease = 9};
  Entry entry;
  entry.settings.may_pause = entry.pause.is_confirmed = true;
  entry.pause.kept_key = turn.key;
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

// How a pause ends whose writes fail with these errors, one after the other.
Errc pause_whose_writes_fail(const std::vector<Errc>& failures) {
  const Keys keys("db");
  const KeyValue memory{
      .key = keys.memory, .value = Memory().put(keys.memory).value, .mod_revision = 5};
  machine::Clocks clocks{};
  PauseMachine pausing({.name = "db", .deadline = clocks.now + std::chrono::minutes(1)});
  pausing.start(clocks);
  for (std::size_t writes = 0;;) {
    const auto actions = pausing.take_actions();
    for (const PauseMachine::Action& action : actions) {
      if (const auto* ended = std::get_if<PauseMachine::Ended>(&action))
        return ended->result.error().code;
      if (const auto* read = std::get_if<machine::SendGet>(&action)) {
        GetResult found{.revision = 7, .kvs = {}};
        if (read->get.key != keys.queue) found.kvs = {memory};
        pausing.on_get(clocks, read->request, found);
      } else if (std::holds_alternative<machine::SendTxn>(action)) {
        pausing.on_txn(clocks, 0, Error{failures.at(writes++), "failed"});
      }
    }
    if (!actions.empty()) continue;
    clocks.now = pausing.timer();
    pausing.on_timer(clocks);
  }
}

TEST(PauseMachine, ReportsARefusalOnlyIfNoEarlierWriteCanArrive) {
  constexpr Errc kFull = Errc::resource_exhausted;
  EXPECT_EQ(pause_whose_writes_fail({kFull}), kFull);
  EXPECT_EQ(pause_whose_writes_fail({Errc::unavailable, kFull}), kFull);
  EXPECT_EQ(pause_whose_writes_fail({Errc::unknown_outcome, kFull}), Errc::unknown_outcome);
}

}  // namespace
}  // namespace conclave::election
