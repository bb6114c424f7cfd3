#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "conclave/failover/commands/pause.h"
#include "conclave/failover/stored/entries.h"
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
  History history;
  history.pause = Pause{.since_ms = 1, .key = turn.key, .lease = turn.lease};
  std::vector<KeyValue> own{
      {.key = keys.entry_of(turn.key), .value = entry.encode(), .lease = 1},
      {.key = keys.history, .value = history.put(keys.history).value, .mod_revision = 5},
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
      } else if (std::holds_alternative<machine::SendTxn>(action)) {
        ++own[1].mod_revision;
        pausing.on_txn({}, 0, TxnResult{.succeeded = true, .results = {}});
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
  const KeyValue history{
      .key = keys.history, .value = History().put(keys.history).value, .mod_revision = 5};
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
        if (read->get.key != keys.queue) found.kvs = {history};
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

// An election without a leader, in a store that can delay or refuse the operator's writes.
class DelayedWriteTest : public testing::Test {
 protected:
  enum class Writes : std::uint8_t { applied, delayed, refused };

  Result<PauseChange> run(bool resumes, Writes writes) {
    machine::Clocks clocks{};
    PauseMachine command(
        {.name = "db", .resumes = resumes, .deadline = clocks.now + std::chrono::seconds(1)});
    command.start(clocks);
    for (;;) {
      const auto actions = command.take_actions();
      for (const PauseMachine::Action& action : actions) {
        if (const auto* ended = std::get_if<PauseMachine::Ended>(&action)) return ended->result;
        if (const auto* read = std::get_if<machine::SendGet>(&action)) {
          command.on_get(clocks, read->request, answer(read->get));
        } else if (const auto* write = std::get_if<machine::SendTxn>(&action)) {
          command.on_txn(clocks, 0, answer(write->txn, writes));
        }
      }
      if (!actions.empty()) continue;
      clocks.now = command.timer();
      command.on_timer(clocks);
    }
  }
  GetResult answer(const Get& get) const {
    GetResult found{.revision = 100, .kvs = {}};
    if (get.key == keys_.queue) return found;
    found.kvs = {{.key = keys_.entry(1, 1), .value = Entry().encode(), .lease = 1}};
    if (history_.mod_revision != 0) found.kvs.push_back(history_);
    return found;
  }
  Result<TxnResult> answer(const Txn& txn, Writes writes) {
    if (writes == Writes::applied) return TxnResult{.succeeded = apply(txn), .results = {}};
    if (writes == Writes::refused) return Error{Errc::permission_denied, "denied"};
    delayed_.push_back(txn);
    return Error{Errc::unknown_outcome, "no answer"};
  }
  bool apply(const Txn& txn) {
    for (const Compare& compare : txn.compares) {
      if (compare.key == keys_.history && compare.number != history_.mod_revision) return false;
    }
    const Put& put = std::get<Put>(txn.success.back());
    if (!put.ignore_value) history_.value = put.value;
    ++history_.mod_revision;
    return true;
  }
  bool is_paused_in_the_end() {
    EXPECT_FALSE(delayed_.empty());
    for (const Txn& txn : std::exchange(delayed_, {})) apply(txn);
    return History::decode(history_.value).pause.has_value();
  }

  const Keys keys_{"db"};
  KeyValue history_{
      .key = keys_.history, .value = History().put(keys_.history).value, .mod_revision = 5};
  std::vector<Txn> delayed_;
};

TEST_F(DelayedWriteTest, NoPauseArrivesAfterResumeHasFoundNone) {
  for (const std::int64_t revision : {5, 0}) {
    history_.mod_revision = revision;
    EXPECT_FALSE(run(/*resumes=*/false, Writes::delayed));
    EXPECT_FALSE(run(/*resumes=*/true, Writes::applied).value().changed);
    EXPECT_FALSE(is_paused_in_the_end()) << revision;
  }
}

TEST_F(DelayedWriteTest, NoResumptionArrivesAfterPauseHasFoundAPause) {
  EXPECT_TRUE(run(/*resumes=*/false, Writes::applied).value().changed);
  EXPECT_THAT(run(/*resumes=*/true, Writes::delayed).error().message,
              testing::HasSubstr("may have arrived"));
  EXPECT_FALSE(run(/*resumes=*/false, Writes::applied).value().changed);
  EXPECT_TRUE(is_paused_in_the_end());
}

TEST_F(DelayedWriteTest, ResumeFailsWhileItCannotBarADelayedPause) {
  EXPECT_FALSE(run(/*resumes=*/true, Writes::delayed));
}

TEST_F(DelayedWriteTest, AUserWhoMayOnlyReadStillLearnsThatNothingIsPaused) {
  EXPECT_FALSE(run(/*resumes=*/true, Writes::refused).value().changed);
}

}  // namespace
}  // namespace conclave::election
