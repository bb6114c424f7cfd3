#include "conclave/session/turn/turn_machine.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/session/turn/turn.h"

namespace conclave::session {
namespace {

using namespace std::chrono_literals;

constexpr Instant kStart{1h};
using Phase = TurnMachine::Phase;

class TurnMachineTest : public ::testing::Test {
 protected:
  // An election runs the lock's algorithm without the fast path.
  void start(TurnConfig config = {}, TurnKind kind = TurnKind::election) {
    config.name = "n";
    config.kind = kind;
    if (config.is_lock()) config.election_check = &kFailoverCheck;
    config.lease = 1;
    config.nonce = 2;
    machine_.emplace(std::move(config));
    machine_->start(now());
    collect();
  }
  Moment now() const { return {now_, valid_until_}; }
  void collect() {
    for (ClaimAction& action : machine_->take_actions()) actions_.push_back(std::move(action));
  }
  // The last action of its kind since the last reset.
  template <class Action>
  std::optional<Action> last() {
    std::optional<Action> found;
    for (ClaimAction& action : actions_) {
      if (auto* wanted = std::get_if<Action>(&action)) found = *wanted;
    }
    return found;
  }
  void reset() { actions_.clear(); }
  void answer(Result<TxnResult> result) {
    const auto send = last<SendTxn>();
    ASSERT_TRUE(send);
    reset();
    machine_->on_txn(now(), send->request, result);
    collect();
  }
  static GetResult page(std::vector<KeyValue> kvs, bool more = false) {
    GetResult result;
    result.kvs = std::move(kvs);
    result.more = more;
    return result;
  }
  static TxnResult entered(std::vector<KeyValue> ahead, bool more = false) {
    return {10, true, {page(std::move(ahead), more), PutResult{}}};
  }
  static TxnResult both(std::vector<KeyValue> own, std::vector<KeyValue> ahead) {
    return {30, true, {page(std::move(own)), page(std::move(ahead))}};
  }
  KeyValue own(std::int64_t create_revision = 10) const {
    return {.key = machine_->key(), .create_revision = create_revision, .lease = 1};
  }
  void erased(WatchId watch) {
    WatchNotice notice;
    notice.events.push_back({Event::Type::erase, {.key = "gone", .mod_revision = 20}, {}});
    reset();
    machine_->on_watch(now(), watch, notice);
    collect();
  }
  void wait_behind(const std::string& key) {
    start();
    answer(entered({{.key = key, .create_revision = 5, .lease = 9}}));
    ASSERT_EQ(machine_->phase(), Phase::waiting);
  }

  // Waits far back in a lock's queue, and sees the key ahead go at this revision.
  void see_predecessor_go(std::int64_t revision) {
    start({}, TurnKind::lock);
    answer(entered({{.key = "n/9", .create_revision = 5, .lease = 9}}, /*more=*/true));
    reset();
    machine_->on_watch(
        now(), kFollowed,
        {.revision = revision, .events = {{Event::Type::erase, {.key = "n/9"}, {}}}});
    collect();
    ASSERT_TRUE(last_read_is_serializable());
  }
  bool last_read_is_serializable() {
    return std::get<Get>(last<SendTxn>().value().txn.success.back()).serializable;
  }

  Instant now_ = kStart;
  Instant valid_until_ = kStart + 10s;
  std::optional<TurnMachine> machine_;
  std::vector<ClaimAction> actions_;
};

TEST_F(TurnMachineTest, ALockLeavesTheQueueOfAnElectionWithHooks) {
  start({}, TurnKind::lock);
  answer(entered({{.key = "n/9+elect-1", .create_revision = 5, .lease = 9}}));
  EXPECT_EQ(std::get<Get>(last<SendTxn>().value().txn.success.front()).key, "+elect/n/m/");
  answer(TxnResult{11, true, {page({KeyValue{.key = "+elect/n/m/a"}})}});
  EXPECT_EQ(last<Ended>().value().error.code, Errc::refused);
  EXPECT_EQ(last<RemoveKey>().value().key, machine_->key());
}

TEST_F(TurnMachineTest, ALockWaitsBehindACandidateThatIsNotKnownToHaveHooks) {
  const KeyValue candidate{.key = "n/9+elect-1", .create_revision = 5, .lease = 9};
  for (const bool has_right : {true, false}) {
    start({}, TurnKind::lock);
    answer(entered({candidate}));
    if (has_right) {
      answer(TxnResult{11, true, {page({})}});
    } else {
      answer(Error{Errc::permission_denied, "no right"});
    }
    answer(both({own()}, {candidate}));
    EXPECT_EQ(last<Waiting>().value().predecessor, candidate.key);
    EXPECT_FALSE(last<SendTxn>()) << "it asks only once";
  }
}

TEST_F(TurnMachineTest, AFreeNameIsHeldAfterOneTransaction) {
  start();
  answer(entered({}));
  ASSERT_TRUE(last<Granted>());
  EXPECT_EQ(last<Granted>()->fence, Fence{10});
  EXPECT_EQ(last<StartWatch>()->watch.start_revision, 11) << "its own key stays watched";
}

TEST_F(TurnMachineTest, WatchesPredecessorAndOwnKeyFromTheRevisionAfter) {
  start();
  answer(entered({{.key = "n/9", .create_revision = 5, .lease = 9}}));
  std::vector<std::string> watched;
  for (const ClaimAction& action : actions_) {
    if (const auto* watch = std::get_if<StartWatch>(&action)) {
      watched.push_back(watch->watch.key);
      EXPECT_EQ(watch->watch.start_revision, 11);
    }
  }
  EXPECT_EQ(watched, (std::vector<std::string>{machine_->key(), "n/9"}));
}

TEST_F(TurnMachineTest, BehindThousandsItLeavesTheFastPathAtOnce) {
  for (const std::int64_t queued : {100, 5000}) {
    start({}, TurnKind::lock);
    TxnResult entry = entered({{.key = "n/9", .create_revision = 5, .lease = 9}}, true);
    std::get<GetResult>(entry.results.front()).count = queued;
    answer(entry);
    const auto is_watch = [](const auto& each) { return std::holds_alternative<StartWatch>(each); };
    EXPECT_EQ(std::ranges::count_if(actions_, is_watch), queued == 100 ? 0 : 2);
    EXPECT_EQ(last<Follow>().has_value(), queued == 100);
    EXPECT_TRUE(last<Waiting>());
  }
}

TEST_F(TurnMachineTest, AHolderThatEventsHaveGrantedReadsWhenItLeavesTheFastPath) {
  start({}, TurnKind::lock);
  answer(entered({{.key = "n/9", .create_revision = 5, .lease = 9}}));
  EXPECT_EQ(last<Follow>().value().watch.range_end, "n0");
  reset();
  machine_->on_watch(now(), kFollowed, {.events = {{Event::Type::erase, {.key = "n/9"}, {}}}});
  collect();
  EXPECT_TRUE(last<Granted>());
  EXPECT_FALSE(last<SendTxn>());
  now_ = machine_->timer();
  EXPECT_EQ(now_, kStart + kFastPathHold);
  machine_->on_timer(now());
  collect();
  answer(both({own()}, {}));
  EXPECT_EQ(last<StartWatch>().value().watch.key, machine_->key());
}

TEST_F(TurnMachineTest, AWaiterFarBackAsksAQuorumOnlyIfItHoldsForLong) {
  see_predecessor_go(30);
  answer(both({own()}, {}));
  EXPECT_TRUE(last<Granted>());
  now_ = machine_->timer();
  EXPECT_EQ(now_, kStart + kFastPathHold);
  machine_->on_timer(now());
  collect();
  EXPECT_FALSE(last_read_is_serializable());
}

TEST_F(TurnMachineTest, AMemberThatLagsNeitherGrantsNorEndsAWait) {
  for (const bool shows_own_key : {true, false}) {
    see_predecessor_go(31);
    answer(both(shows_own_key ? std::vector{own()} : std::vector<KeyValue>(), {}));
    EXPECT_EQ(machine_->phase(), Phase::waiting);
    EXPECT_FALSE(last_read_is_serializable());
  }
}

TEST_F(TurnMachineTest, ASerializableReadGrantsNothingAfterTheFastPath) {
  for (const bool timer_comes_first : {true, false}) {
    see_predecessor_go(30);
    const std::uint64_t request = last<SendTxn>().value().request;
    now_ += kFastPathWait;
    if (timer_comes_first) machine_->on_timer(now());
    machine_->on_txn(now(), request, both({own()}, {}));
    collect();
    EXPECT_EQ(machine_->phase(), Phase::waiting);
    EXPECT_FALSE(last_read_is_serializable());
  }
}

TEST_F(TurnMachineTest, KeysOfDeeperNamesAreNotAhead) {
  start();
  answer(entered({{.key = "n/deeper/9", .create_revision = 5, .lease = 9}}));
  EXPECT_TRUE(last<Granted>());
}

TEST_F(TurnMachineTest, ReadsOnPastKeysOfDeeperNames) {
  start();
  answer(entered({{.key = "n/x/9", .create_revision = 9, .lease = 9}}, true));
  EXPECT_FALSE(last<Granted>());
  const auto read = last<SendTxn>();
  ASSERT_TRUE(read);
  const Get& get = std::get<Get>(read->txn.success.at(1));
  EXPECT_GT(get.limit, 4);
  EXPECT_EQ(get.max_create_revision, 9);
  answer(both({own()}, {{.key = "n/x/9", .create_revision = 9, .lease = 9},
                        {.key = "n/7", .create_revision = 3, .lease = 9}}));
  EXPECT_EQ(last<Waiting>()->predecessor, "n/7");
}

TEST_F(TurnMachineTest, ThePredecessorsEndIsFollowedByAReadAndNotByATurn) {
  wait_behind("n/9");
  erased(TurnMachine::kPredecessor);
  EXPECT_EQ(machine_->phase(), Phase::waiting);
  answer(both({own()}, {}));
  EXPECT_TRUE(last<Granted>());
}

TEST_F(TurnMachineTest, AnotherPredecessorIsWaitedForNext) {
  wait_behind("n/9");
  erased(TurnMachine::kPredecessor);
  answer(both({own()}, {{.key = "n/8", .create_revision = 4, .lease = 9}}));
  EXPECT_EQ(last<Waiting>()->predecessor, "n/8");
  EXPECT_EQ(last<StartWatch>()->watch.start_revision, 31);
}

TEST_F(TurnMachineTest, AnOwnKeyThatIsGoneNeverHolds) {
  wait_behind("n/9");
  erased(TurnMachine::kPredecessor);
  answer(both({}, {}));
  EXPECT_EQ(last<Ended>()->error.code, Errc::not_held);
}

// The command queues again after session_lost, and gives up after not_held.
TEST_F(TurnMachineTest, AnOwnKeyThatAWipedStoreLacksIsALostSession) {
  start({}, TurnKind::lock);
  answer(entered({{.key = "n/9", .create_revision = 5, .lease = 9}}));
  machine_->on_watch(now(), kFollowed, {.kind = WatchNotice::Kind::compacted, .revision = 1});
  collect();
  answer(TxnResult{1, true, {page({}), page({})}});
  EXPECT_EQ(last<Ended>().value().error.code, Errc::session_lost);
}

TEST_F(TurnMachineTest, AnOwnKeyThatIsGoneAfterThePauseIsALostSession) {
  wait_behind("n/9");
  now_ = valid_until_;
  erased(TurnMachine::kOwnKey);
  EXPECT_EQ(last<Ended>()->error.code, Errc::session_lost);
}

TEST_F(TurnMachineTest, AnotherGenerationOfTheOwnKeyNeverHolds) {
  wait_behind("n/9");
  erased(TurnMachine::kPredecessor);
  answer(both({own(25)}, {}));
  EXPECT_EQ(last<Ended>()->error.code, Errc::not_held);
}

TEST_F(TurnMachineTest, AnExpiredSessionNeverHolds) {
  wait_behind("n/9");
  erased(TurnMachine::kPredecessor);
  now_ = valid_until_;
  answer(both({own()}, {}));
  EXPECT_EQ(last<Ended>()->error.code, Errc::session_lost);
}

TEST_F(TurnMachineTest, ALostSessionEndsTheWaitAtOnce) {
  wait_behind("n/9");
  machine_->on_session_lost({Errc::session_lost, "lost"});
  collect();
  EXPECT_EQ(last<Ended>()->error.code, Errc::session_lost);
}

TEST_F(TurnMachineTest, AnEntryWithALostAnswerIsMadeAgainUnderTheSameKey) {
  start();
  const std::string key = machine_->key();
  answer(Error{Errc::unknown_outcome, "no answer"});
  now_ = machine_->timer();
  machine_->on_timer(now());
  collect();
  answer(TxnResult{12, false, {page({own(10)})}});
  ASSERT_TRUE(last<SendTxn>()) << "where it stands in the queue is not known yet";
  answer(both({own(10)}, {}));
  EXPECT_EQ(last<Granted>()->fence, Fence{10});
  EXPECT_EQ(machine_->key(), key);
  reset();
  machine_->release();
  collect();
  EXPECT_TRUE(last<RemoveKey>()->uncertain) << "the first request may still be under way";
}

TEST_F(TurnMachineTest, ACancelledWaitRemovesItsKey) {
  wait_behind("n/9");
  machine_->cancel();
  collect();
  EXPECT_EQ(last<Ended>()->error.code, Errc::cancelled);
  EXPECT_EQ(last<RemoveKey>()->create_revision, 10);
  EXPECT_FALSE(last<RemoveKey>()->uncertain);
}

TEST_F(TurnMachineTest, CancelledWhileEnteringItRemovesWhatTheAnswerTells) {
  start();
  machine_->cancel();
  EXPECT_EQ(machine_->phase(), Phase::abandoned);
  answer(entered({}));
  EXPECT_FALSE(last<Granted>());
  EXPECT_EQ(last<RemoveKey>()->create_revision, 10);
  EXPECT_EQ(machine_->phase(), Phase::ended);
}

TEST_F(TurnMachineTest, CancelledWhileEnteringWithoutAnAnswerItRemovesUncertainly) {
  start();
  machine_->cancel();
  answer(Error{Errc::unknown_outcome, "no answer"});
  EXPECT_TRUE(last<RemoveKey>()->uncertain);
}

TEST_F(TurnMachineTest, CancelledWithAnEntryThatSurelyFailedThereIsNothingToRemove) {
  start();
  machine_->cancel();
  answer(Error{Errc::unavailable, "connection refused"});
  EXPECT_FALSE(last<RemoveKey>());
}

TEST_F(TurnMachineTest, TimesOutAndRemoves) {
  TurnConfig config;
  config.deadline = kStart + 2s;
  start(config);
  answer(entered({{.key = "n/9", .create_revision = 5, .lease = 9}}));
  EXPECT_EQ(machine_->timer(), kStart + 2s);
  now_ = kStart + 2s;
  machine_->on_timer(now());
  collect();
  EXPECT_EQ(last<Ended>()->error.code, Errc::timed_out);
  EXPECT_TRUE(last<RemoveKey>());
}

TEST_F(TurnMachineTest, ADeadlineWithoutAnAnswerIsTheStoresFault) {
  TurnConfig config;
  config.deadline = kStart + 2s;
  start(config);
  now_ = kStart + 2s;
  machine_->on_timer(now());
  collect();
  EXPECT_EQ(last<Ended>()->error.code, Errc::unavailable);
}

TEST_F(TurnMachineTest, ATryThatFindsItTakenMakesNoKey) {
  TurnConfig config;
  config.only_if_free = true;
  start(config);
  const auto send = last<SendTxn>();
  ASSERT_TRUE(send);
  EXPECT_EQ(send->txn.compares.at(0).range_end, "n0");
  answer(
      TxnResult{10, false, {page({}), page({{.key = "n/9", .create_revision = 5, .lease = 9}})}});
  EXPECT_EQ(last<Ended>()->error.code, Errc::would_block);
  EXPECT_FALSE(last<RemoveKey>());
}

TEST_F(TurnMachineTest, ATryIsNotPutOffByDeeperNames) {
  TurnConfig config;
  config.only_if_free = true;
  start(config);
  answer(
      TxnResult{10, false, {page({}), page({{.key = "n/x/9", .create_revision = 5, .lease = 9}})}});
  answer(entered({{.key = "n/x/9", .create_revision = 5, .lease = 9}}));
  EXPECT_TRUE(last<Granted>());
}

TEST_F(TurnMachineTest, ATurnIsTakenWhenTheKeyIsDeleted) {
  start();
  answer(entered({}));
  erased(TurnMachine::kOwnKey);
  EXPECT_EQ(last<ClaimLost>()->reason.code, Errc::not_held);
  EXPECT_EQ(machine_->phase(), Phase::ended);
}

TEST_F(TurnMachineTest, AHolderThatWasPausedPastItsLeaseHasLostItsSession) {
  start();
  answer(entered({}));
  now_ = valid_until_;
  erased(TurnMachine::kOwnKey);
  EXPECT_EQ(last<ClaimLost>()->reason.code, Errc::session_lost);
}

TEST_F(TurnMachineTest, CompactionIsFollowedByARead) {
  start();
  answer(entered({}));
  WatchNotice notice;
  notice.kind = WatchNotice::Kind::compacted;
  reset();
  machine_->on_watch(now(), TurnMachine::kOwnKey, notice);
  collect();
  answer(both({own()}, {}));
  EXPECT_EQ(machine_->phase(), Phase::holding);
  EXPECT_EQ(last<StartWatch>()->watch.start_revision, 31);
}

// etcd may have carried out a write that it refuses for lack of space.
TEST_F(TurnMachineTest, AnEntryThatFoundNoSpaceIsRemovedAllTheSame) {
  start();
  answer(Error{Errc::resource_exhausted, "database space exceeded"});
  EXPECT_EQ(last<Ended>()->error.code, Errc::resource_exhausted);
  ASSERT_TRUE(last<RemoveKey>());
  EXPECT_EQ(last<RemoveKey>()->create_revision, 0);
  reset();
  start();
  machine_->cancel();
  collect();
  answer(Error{Errc::resource_exhausted, "database space exceeded"});
  EXPECT_TRUE(last<RemoveKey>());
}

TEST_F(TurnMachineTest, AnAdoptedKeyOutlastsARefusal) {
  start();
  TurnConfig config;
  config.enters_with = machine_->key();
  for (const Errc code : {Errc::resource_exhausted, Errc::permission_denied}) {
    start(config);
    answer(Error{code, "refused"});
    EXPECT_FALSE(last<RemoveKey>());
    EXPECT_FALSE(last<Ended>());
    now_ += 5s;
    machine_->on_timer(now());
    collect();
    EXPECT_TRUE(last<SendTxn>());
  }
}

TEST_F(TurnMachineTest, ARefusalIsPassedOnAndALostLeaseIsALostSession) {
  start();
  answer(Error{Errc::permission_denied, "permission denied"});
  EXPECT_EQ(last<Ended>()->error.code, Errc::permission_denied);
  reset();
  start();
  answer(Error{Errc::not_found, "requested lease not found"});
  EXPECT_EQ(last<Ended>()->error.code, Errc::session_lost);
}

TEST_F(TurnMachineTest, AKeyWithoutALeaseKeepsNobodyWaiting) {
  start();
  answer(entered({{.key = "n/notes", .create_revision = 5}}));
  EXPECT_TRUE(last<Granted>());
}

TEST_F(TurnMachineTest, ATryIsNotPutOffByAKeyWithoutALease) {
  TurnConfig config;
  config.only_if_free = true;
  start(config);
  EXPECT_EQ(last<SendTxn>()->txn.compares.at(0).target, Compare::Target::lease);
  answer(entered({{.key = "n/notes", .create_revision = 5}}));
  EXPECT_TRUE(last<Granted>());
}

TEST_F(TurnMachineTest, AKeyOfOursWithoutItsLeaseIsRemovedBeforeTheTurnIsTaken) {
  start();
  answer(entered({{.key = "n/9+lock-9", .create_revision = 5}}));
  EXPECT_FALSE(last<Granted>()) << "its holder's guard still holds";
  const auto send = last<SendTxn>();
  ASSERT_TRUE(send);
  EXPECT_EQ(std::get<Delete>(send->txn.success.at(0)).key, "n/9+lock-9");
  EXPECT_EQ(send->txn.compares.at(0).target, Compare::Target::lease);
  answer(TxnResult{30, true, {DeleteResult{}, page({own()}), page({})}});
  EXPECT_TRUE(last<Granted>());
}

TEST_F(TurnMachineTest, APredecessorThatIsOverwrittenWithoutItsLeaseIsGone) {
  wait_behind("n/9");
  WatchNotice notice;
  notice.events.push_back({Event::Type::put, {.key = "n/9", .lease = 9}, {}});
  reset();
  machine_->on_watch(now(), TurnMachine::kPredecessor, notice);
  collect();
  EXPECT_FALSE(last<SendTxn>()) << "it has only proclaimed something";
  notice.events.front().kv.lease = 0;
  machine_->on_watch(now(), TurnMachine::kPredecessor, notice);
  collect();
  answer(both({own()}, {{.key = "n/9", .create_revision = 5}}));
  EXPECT_TRUE(last<Granted>());
}

TEST_F(TurnMachineTest, ATurnIsTakenWhenTheKeyIsOverwrittenWithoutItsLease) {
  start();
  answer(entered({}));
  WatchNotice notice;
  notice.events.push_back({Event::Type::put, {.key = machine_->key()}, {}});
  reset();
  machine_->on_watch(now(), TurnMachine::kOwnKey, notice);
  collect();
  EXPECT_EQ(last<ClaimLost>()->reason.code, Errc::not_held);
  EXPECT_TRUE(last<RemoveKey>()) << "what is left of it must not keep the guard alive";
}

TEST_F(TurnMachineTest, ANameIsNeeded) {
  TurnMachine machine(TurnConfig{});
  machine.start(now());
  const std::vector<ClaimAction> actions = machine.take_actions();
  EXPECT_EQ(std::get<Ended>(actions.back()).error.code, Errc::invalid_argument);
}

TEST_F(TurnMachineTest, AShortTimeOutWaitsASecondForTheFirstAnswer) {
  start({.name = {}, .value = {}, .deadline = kStart + 10ms});
  EXPECT_EQ(machine_->timer(), kStart + 1s);
  now_ += 900ms;
  machine_->on_timer(now());
  answer(entered({}));
  EXPECT_TRUE(last<Granted>());
}

TEST_F(TurnMachineTest, AShortTimeOutDoesNotWaitForAHolder) {
  start({.name = {}, .value = {}, .deadline = kStart + 10ms});
  now_ += 60ms;
  answer(entered({{.key = "n/9", .create_revision = 5, .lease = 9}}));
  EXPECT_LE(machine_->timer(), now_);
  machine_->on_timer(now());
  collect();
  EXPECT_EQ(last<Ended>().value().error, (Error{Errc::timed_out, "the wait for n timed out"}));
  EXPECT_TRUE(last<RemoveKey>());
}

TEST_F(TurnMachineTest, ATimeOutAndATryNameAnAttachedKey) {
  const std::vector<KeyValue> ahead{{.key = "n/9+lock-1", .create_revision = 7, .lease = 9},
                                    {.key = "n/other/key", .create_revision = 6, .lease = 9},
                                    {.key = "n/progress", .create_revision = 5, .lease = 9}};
  const std::string note =
      "; the key n/progress counts as a holder, because it is attached to a lease";
  start({.name = {}, .value = {}, .deadline = kStart + 2s});
  answer(entered(ahead));
  now_ += 2s;
  machine_->on_timer(now());
  collect();
  EXPECT_EQ(last<Ended>().value().error.message, "the wait for n timed out" + note);

  start({.name = {}, .value = {}, .only_if_free = true});
  answer(TxnResult{10, false, {page({}), page(ahead)}});
  EXPECT_EQ(last<Ended>().value().error.message, "n is taken" + note);
}

}  // namespace
}  // namespace conclave::session
