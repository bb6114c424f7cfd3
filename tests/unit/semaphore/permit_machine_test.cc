// Schedules that the simulation seldom meets: answers that are lost, requests that come late.

#include "conclave/semaphore/permit_machine.h"

#include <cstdint>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/semaphore/permit_watches.h"
#include "conclave/session/turn/key_removal.h"

#include "tests/sim/rollout/direct_commit.h"
#include "tests/support/simulated/model_store.h"

namespace conclave::semaphore {
namespace {

using namespace std::chrono_literals;
using machine::SendTxn;
using session::ClaimAction;
using session::Granted;
using session::Moment;
using session::RemoveKey;

const Error kLost{Errc::unknown_outcome, "no answer"};

// One contender, whose requests the test carries out when it likes.
class Contender {
 public:
  Contender(sim::ModelStore& store, PermitConfig config)
      : store_(store),
        config_(prepared(std::move(config))),
        machine_(make_permit_machine(config_)) {
    machine_->start(moment);
  }

  // The request under way, if the machine waits for an answer.
  std::optional<SendTxn> request() {
    collect();
    return std::exchange(request_, std::nullopt);
  }
  void answer(const SendTxn& request, const Result<TxnResult>& result) {
    machine_->on_txn(moment, request.request, result);
  }
  // Carries out and answers all requests, until the machine has nothing to ask.
  void run() {
    const auto grant = [this](Duration ttl) { return store_.grant(ttl, 0, moment.now); };
    while (const std::optional<SendTxn> next = request()) {
      answer(*next, store_.txn(sim::with_timer_leases(next->txn, grant).value()));
    }
  }
  void wake(session::WatchId watch = PermitWatches::kAhead) {
    WatchNotice notice;
    notice.revision = store_.revision();
    machine_->on_watch(moment, watch, notice);
  }
  void hear_of_deletion(const std::string& key) {
    WatchNotice notice;
    notice.revision = store_.revision() + 1;
    notice.events.push_back({Event::Type::erase, {.key = key}, {}});
    machine_->on_watch(moment, session::kFollowed, notice);
  }
  void ask_again() {
    moment.now += 10s;
    machine_->on_timer(moment);
  }

  bool holds() const { return machine_->phase() == session::ClaimMachine::Phase::holding; }
  std::int64_t slot() const { return config_.terms->own.slot; }  // as the process is told
  std::optional<Holder> holder() const {
    const KeyValue* kv = store_.find(machine_->key());
    return kv == nullptr ? std::nullopt : Holder::decode(Keys(config_.demand.name), *kv);
  }
  // Removes the next key that the machine has asked to be removed; false if there is none.
  bool remove_one_key() {
    collect();
    if (removals_.empty()) return false;
    session::KeyRemoval removal(removals_.front());
    removals_.erase(removals_.begin());
    removal.start(moment.now);
    EXPECT_TRUE(store_.txn(std::get<SendTxn>(removal.take_actions().at(0)).txn));
    return true;
  }
  void remove_keys() {
    while (remove_one_key()) {
    }
  }
  session::ClaimMachine& machine() { return *machine_; }
  std::optional<Errc> ended() {
    collect();
    return ended_;
  }

  Moment moment{Instant(1h), Instant(100h), 1'000'000};

 private:
  PermitConfig prepared(PermitConfig config) {
    static std::uint64_t nonce = 0;
    config.demand.name = "s";
    ++nonce;
    if (config.nonce == 0) config.nonce = nonce;
    config.lease = static_cast<LeaseId>(nonce);
    EXPECT_TRUE(store_.grant(1h, config.lease, {}));
    return config;
  }
  void collect() {
    for (ClaimAction& action : machine_->take_actions()) {
      if (auto* send = std::get_if<SendTxn>(&action)) request_ = std::move(*send);
      if (auto* removal = std::get_if<RemoveKey>(&action)) removals_.push_back(std::move(*removal));
      if (auto* end = std::get_if<session::Ended>(&action)) ended_ = end->error.code;
      if (auto* lost = std::get_if<session::ClaimLost>(&action)) ended_ = lost->reason.code;
    }
  }

  sim::ModelStore& store_;
  PermitConfig config_;
  std::unique_ptr<session::ClaimMachine> machine_;
  std::optional<SendTxn> request_;
  std::vector<RemoveKey> removals_;
  std::optional<Errc> ended_;
};

class PermitMachineTest : public ::testing::Test {
 protected:
  void set_limit(std::int64_t total) {
    const StoredLimit limit{.limit = {.total = {total}}};
    Txn txn;
    txn.success.emplace_back(Put{.key = Keys("s").limit, .value = limit.encode()});
    ASSERT_TRUE(store_.txn(txn));
  }
  static PermitConfig durable(const std::string& id) {
    return {.demand = {.id = id, .durable = true}};
  }

  sim::ModelStore store_;
};

TEST_F(PermitMachineTest, AHolderThatWasPausedPastItsLeaseHasLostItsSession) {
  set_limit(1);
  for (const bool has_expired : {false, true}) {
    Contender holder(store_, {});
    holder.run();
    ASSERT_TRUE(holder.holds());
    Txn txn;
    txn.success.emplace_back(Delete{.key = holder.machine().key()});
    ASSERT_TRUE(store_.txn(txn));
    if (has_expired) holder.moment.valid_until = holder.moment.now;
    holder.wake(PermitWatches::kOwnKey);
    holder.run();
    EXPECT_EQ(holder.ended(), has_expired ? Errc::session_lost : Errc::not_held);
  }
}

// The command queues again after session_lost, and gives up after not_held.
TEST_F(PermitMachineTest, AWaiterThatAWipedStoreDoesNotKnowHasLostItsSession) {
  set_limit(1);
  Contender holder(store_, {});
  holder.run();
  Contender waiter(store_, {});
  waiter.run();
  waiter.ask_again();
  const SendTxn look = waiter.request().value();
  sim::ModelStore wiped;
  waiter.answer(look, wiped.txn(look.txn));
  EXPECT_EQ(waiter.ended(), Errc::session_lost);
}

// A machine that has just booted may wait for a permit before it has asked for the time.
TEST_F(PermitMachineTest, TheDeadlineGoesByTheClockAtTheAdmission) {
  set_limit(1);
  Contender first(store_, {});
  first.run();
  PermitConfig config = durable("web-1");
  config.hold_for = 1min;
  Contender waits(store_, config);
  waits.run();
  ASSERT_FALSE(waits.holds());
  first.machine().release();
  first.remove_keys();
  waits.moment.wall_clock_ms = 9'000'000;
  waits.wake();
  waits.run();
  ASSERT_TRUE(waits.holds());
  EXPECT_EQ(waits.holder()->info.since_ms, 9'000'000);
  EXPECT_EQ(waits.holder()->deadline_ms, 9'060'000);
}

// The process may exit as soon as its keys are removed, and no lease would end a durable permit.
TEST_F(PermitMachineTest, ALateAdmissionBetweenTwoRemovalsLeavesNoDurablePermit) {
  set_limit(1);
  Contender contender(store_, durable("web-1"));
  for (const char* step : {"look", "enter the queue"}) {
    const std::optional<SendTxn> request = contender.request();
    ASSERT_TRUE(request) << step;
    contender.answer(*request, store_.txn(request->txn));
  }
  const SendTxn admission = contender.request().value();
  sim::ModelStore in_time = store_;
  ASSERT_TRUE(in_time.txn(admission.txn));
  ASSERT_NE(in_time.find(contender.machine().key()), nullptr) << "this is not the admission";

  contender.answer(admission, kLost);
  contender.machine().cancel();
  ASSERT_TRUE(contender.remove_one_key());
  ASSERT_TRUE(store_.txn(admission.txn));
  contender.remove_keys();
  EXPECT_FALSE(contender.holder());
}

// An operator releases a durable permit while its next process takes it over. That one then queues
// for a permit of its own, and must not keep it when the wait is cancelled.
TEST_F(PermitMachineTest, ACancelledWaitKeepsNoPermitThatWasNotThereBefore) {
  set_limit(1);
  Contender before(store_, durable("web-1"));
  before.run();
  ASSERT_TRUE(before.holds());
  Contender next(store_, durable("web-1"));
  const SendTxn look = *next.request();
  next.answer(look, store_.txn(look.txn));
  const SendTxn takeover = *next.request();
  before.machine().release();
  before.remove_keys();
  next.answer(takeover, store_.txn(takeover.txn));
  const SendTxn entry = *next.request();
  next.answer(entry, store_.txn(entry.txn));
  const SendTxn admission = *next.request();
  next.machine().cancel();
  next.answer(admission, store_.txn(admission.txn));
  EXPECT_TRUE(next.holder());
  next.remove_keys();
  EXPECT_FALSE(next.holder());
}

// The first of two admissions is carried out, after the second was sent with another slot.
TEST_F(PermitMachineTest, TheSlotIsThatOfTheAdmissionThatWasCarriedOut) {
  set_limit(2);
  Contender first(store_, {});
  first.run();
  Contender second(store_, {});
  const SendTxn look = *second.request();
  second.answer(look, store_.txn(look.txn));
  const SendTxn late = *second.request();
  second.answer(late, kLost);
  first.machine().release();
  first.remove_keys();
  second.ask_again();
  const SendTxn again = *second.request();
  second.answer(again, store_.txn(again.txn));
  const SendTxn admission = *second.request();
  ASSERT_TRUE(store_.txn(late.txn)->succeeded);
  second.answer(admission, store_.txn(admission.txn));
  ASSERT_TRUE(second.holds());
  EXPECT_EQ(second.holder()->slot, 1);
  EXPECT_EQ(second.slot(), 1);
}

TEST_F(PermitMachineTest, ALateAdmissionDoesNotTouchTheRunOfAnother) {
  set_limit(1);
  Contender early(store_, {.demand = {.id = "job"}});
  const SendTxn look = *early.request();
  early.answer(look, store_.txn(look.txn));
  const SendTxn late = *early.request();
  early.answer(late, kLost);
  Contender other(store_, {.demand = {.id = "job"}});
  other.run();
  ASSERT_TRUE(other.holds());
  // It dies, and leaves its run unfinished.
  Txn death;
  death.success.emplace_back(Delete{.key = other.machine().key()});
  ASSERT_TRUE(store_.txn(death));
  const KeyValue left = *store_.find(Keys("s").run("job"));
  EXPECT_FALSE(store_.txn(late.txn)->succeeded);
  EXPECT_EQ(*store_.find(left.key), left);
  early.ask_again();
  early.run();
  EXPECT_TRUE(early.holds());
}

// A lost admission has stored the run while there was a failure budget.
TEST_F(PermitMachineTest, ARunWithoutAnIdDoesNotBlockItsOwnContender) {
  set_limit(1);
  Contender contender(store_, {});
  const std::string& key = contender.machine().key();
  const Put run{.key = Keys("s").run(key.substr(key.rfind('+'))),
                .value = semaphore::Run{}.encode()};
  ASSERT_TRUE(store_.txn({.success = {run}}));
  for (const char* step : {"look", "admission"}) {
    const std::optional<SendTxn> request = contender.request();
    ASSERT_TRUE(request) << step;
    contender.answer(*request, store_.txn(request->txn));
  }
  EXPECT_TRUE(contender.holds());
}

TEST_F(PermitMachineTest, AnAdmissionAfterAnEventComparesWhatTheEventCannotShow) {
  for (const std::string trouble : {"none", "the holder is back", "an older waiter", "frozen"}) {
    store_ = {};
    set_limit(1);
    Contender first(store_, {});
    first.run();
    Contender waits(store_, {});
    waits.run();
    Txn txn;
    if (trouble != "the holder is back") {
      txn.success.emplace_back(Delete{.key = first.machine().key()});
    }
    if (trouble == "an older waiter") {
      txn.success.emplace_back(Put{.key = Keys("s").gate + ticket(1, 1)});
    }
    if (trouble == "frozen") {
      const StoredLimit limit = frozen_by_operator({.limit = {.total = {1}}}, "stop");
      txn.success.emplace_back(Put{.key = Keys("s").limit, .value = limit.encode()});
    }
    ASSERT_TRUE(store_.txn(txn));
    waits.hear_of_deletion(first.machine().key());
    const SendTxn admission = waits.request().value();
    EXPECT_FALSE(is_read_only(admission.txn));
    waits.answer(admission, store_.txn(admission.txn));
    EXPECT_EQ(waits.holds(), trouble == "none") << trouble;
  }
}

// There is room for all, but each admission makes void what the others have prepared.
TEST_F(PermitMachineTest, ACrowdQueuesInsteadOfTryingAgainAndAgain) {
  constexpr int kSize = 100;
  set_limit(kSize);
  std::list<Contender> crowd;
  for (int i = 0; i < kSize; ++i) crowd.emplace_back(store_, PermitConfig{});
  int requests = 0;
  for (int before = -1; before != requests;) {
    before = requests;
    std::vector<std::pair<Contender*, SendTxn>> asked;
    for (Contender& each : crowd) {
      if (std::optional<SendTxn> next = each.request()) asked.emplace_back(&each, *std::move(next));
    }
    for (const auto& [contender, request] : asked) {
      contender->answer(request, store_.txn(request.txn));
      ++requests;
    }
  }
  // Each looks, tries once, and queues, where it sleeps until the one before it is let in.
  EXPECT_LE(requests, 4 * kSize);
}

class StalledWaiterTest : public PermitMachineTest {
 protected:
  // Lets the waiter's timer run out so many times.
  static void look_again(Contender& waiter, int times) {
    for (int i = 0; i < times; ++i) {
      waiter.moment.now = waiter.machine().timer();
      waiter.machine().on_timer(waiter.moment);
      waiter.run();
    }
  }
  Contender& join(Demand demand = {}) {
    Contender& contender =
        contenders_.emplace_back(store_, PermitConfig{.demand = std::move(demand)});
    contender.run();
    return contender;
  }
  // Returns a first waiter that has room, and has not heard of it.
  Contender& stall(std::int64_t limit, Demand demand) {
    set_limit(limit);
    Contender& holder = join({.weight = limit});
    Contender& waiter = join(std::move(demand));
    holder.machine().release();
    holder.remove_keys();
    return waiter;
  }

  std::list<Contender> contenders_;
};

TEST_F(StalledWaiterTest, OthersPassItAndLeaveItsRoom) {
  Contender& stalled = stall(5, {.weight = 2, .zone = "x"});
  for (const Demand& demand : {Demand{}, Demand{.zone = "x"}, Demand{.id = "a", .durable = true}}) {
    Contender& waiter = join(demand);
    const Instant start = waiter.moment.now;
    look_again(waiter, 1);
    EXPECT_FALSE(waiter.holds());
    look_again(waiter, 1);
    EXPECT_TRUE(waiter.holds());
    EXPECT_LT(waiter.moment.now - start, 2s);
  }
  Contender& too_many = join();
  look_again(too_many, 10);
  EXPECT_FALSE(too_many.holds());
  stalled.wake();
  stalled.run();
  EXPECT_TRUE(stalled.holds());
}

TEST_F(StalledWaiterTest, ASlowOneGetsAPauseBetweenThoseWhoPass) {
  stall(8, {});
  Contender& early = join();
  Contender& late = join();
  look_again(early, 1);
  look_again(late, 1);
  look_again(early, 1);
  ASSERT_TRUE(early.holds());
  look_again(late, 1);
  EXPECT_FALSE(late.holds());
  look_again(late, 1);
  EXPECT_TRUE(late.holds());
}

TEST_F(StalledWaiterTest, AWaiterOfAFullSemaphoreLooksSeldom) {
  set_limit(2);
  join({.weight = 2});
  join();
  Contender& second = join();
  const Instant start = second.moment.now;
  look_again(second, 20);
  EXPECT_FALSE(second.holds());
  EXPECT_GT(second.moment.now - start, 80s);
}

class BatchTest : public PermitMachineTest {
 protected:
  // A contender of this release, in a session of its own, that has got as far as it can.
  Contender& join(Demand demand = {}) {
    return join_with({.demand = std::move(demand), .cache = std::make_shared<SessionCache>()});
  }
  Contender& join_with(PermitConfig config) {
    Contender& contender = contenders_.emplace_back(store_, std::move(config));
    contender.run();
    return contender;
  }
  static void release(Contender& holder) {
    holder.machine().release();
    holder.remove_keys();
  }
  static void wake(Contender& waiter) {
    waiter.wake();
    waiter.run();
  }
  // The slots of those who hold a permit in the store, in the order of their requests.
  std::vector<std::int64_t> slots() const {
    std::vector<std::int64_t> slots;
    for (const Contender& each : contenders_) {
      if (each.holder()) slots.push_back(each.holder().value().slot);
    }
    return slots;
  }
  using Slots = std::vector<std::int64_t>;

  std::list<Contender> contenders_;
};

TEST_F(BatchTest, EndsAtTheFirstWaiterThatDoesNotFit) {
  set_limit(6);
  Contender& leaves = join({.weight = 5});
  join();
  Contender& first = join();
  Contender& second = join({.weight = 2});
  join({.weight = 3});
  join();
  release(leaves);
  wake(first);
  EXPECT_EQ(slots(), (Slots{1, 0, 2}));
  wake(second);
  ASSERT_TRUE(second.holds());
  EXPECT_EQ(second.slot(), 2);
  EXPECT_EQ(second.holder().value().weight, 2);
  EXPECT_EQ(second.holder().value().create_revision, first.holder().value().create_revision);
  EXPECT_NE(store_.find(second.machine().key())->lease, store_.find(first.machine().key())->lease);
}

TEST_F(BatchTest, ForeignHoldersWithAbsurdFieldsBreakNoInvariant) {
  set_limit(4);
  const std::string foreign = Keys("s").zone_holders("");
  const std::string huge = "weight=9223372036854775807\nslot=-1\n";
  ASSERT_TRUE(store_.txn({.success = {Put{.key = foreign + "a", .value = huge},
                                      Put{.key = foreign + "b", .value = "slot=1\n"},
                                      Put{.key = foreign + "c", .value = "slot=1\nweight=-7\n"}}}));
  Contender& first = join();
  join();
  join();
  EXPECT_EQ(slots(), Slots{});
  ASSERT_TRUE(store_.txn({.success = {Delete{.key = foreign + "a"}}}));
  wake(first);
  EXPECT_EQ(slots(), (Slots{0, 2}));
}

TEST_F(BatchTest, EndsAtAWaiterThatAdmitsItself) {
  for (const std::string kind : {"former release", "id", "pin"}) {
    contenders_.clear();
    store_ = {};
    set_limit(9);
    Contender& leaves = join({.weight = 9});
    Contender& first = join();
    join();
    Contender& apart = kind == "id" ? join({.id = "job"})
                       : kind == "pin"
                           ? join({.id = "job", .durable = true, .pin = {"machine", "token"}})
                           : join_with({});
    join();
    release(leaves);
    wake(first);
    EXPECT_EQ(slots(), (Slots{0, 1})) << kind;
    wake(apart);
    EXPECT_EQ(slots(), (kind == "id" ? Slots{0, 1, 2, 3} : Slots{0, 1, 2})) << kind;
  }
}

TEST_F(BatchTest, FillsEachZoneToItsLimitAndNoFurther) {
  const StoredLimit limit{.limit = {.total = {9}, .zone = Share{2}}};
  ASSERT_TRUE(store_.txn({.success = {Put{.key = Keys("s").limit, .value = limit.encode()}}}));
  join({.zone = "b"});
  Contender& leaves = join({.weight = 8});
  Contender& first = join({.zone = "a"});
  for (const char* zone : {"a", "a", "b", "b", "c", "c"}) join({.zone = zone});
  release(leaves);
  wake(first);
  std::string zones;
  for (const Contender& each : contenders_)
    zones += each.holder().value_or(Holder{.zone = "-"}).zone;
  EXPECT_EQ(zones, "b-aa-b-cc");
}

TEST_F(BatchTest, PassesNoOlderWaiterWhoseZoneHasRoom) {
  set_limit(6);
  Contender& leaves = join({.weight = 6});
  Contender& first = join({.zone = "a"});
  join({.zone = "a", .id = "job", .durable = true, .pin = {"machine", "token"}});
  for (int i = 0; i < 5; ++i) join({.zone = "b"});
  release(leaves);
  wake(first);
  EXPECT_EQ(slots(), Slots{0});
}

TEST_F(BatchTest, AfterTheLimitHasRisenPassesNobodyWhomItHasNotRead) {
  set_limit(2);
  Contender& leaves = join({.weight = 2});
  Contender& first = join({.zone = "a"});
  join();
  join_with({});
  join({.zone = "b"});
  set_limit(3);
  release(leaves);
  wake(first);
  EXPECT_EQ(slots(), (Slots{0, 1}));
}

TEST_F(BatchTest, ReservesNoIdThatWaitsTwice) {
  set_limit(4);
  Contender& leaves = join({.weight = 4});
  Contender& first = join({.id = "first"});
  join({.id = "restarted"});
  join({.id = "restarted"});
  release(leaves);
  wake(first);
  EXPECT_EQ(slots(), Slots{0});
}

// Others would admit a waiter with this field as one without a zone and an id.
TEST_F(BatchTest, AWaiterWithAZoneOrAnIdLacksTheFieldOfPlainWaiters) {
  set_limit(2);
  join({.weight = 2});
  join({.zone = "a"});
  join({.id = "job"});
  const GetResult gate =
      store_.get({.key = Keys("s").gate, .range_end = Keys("s").holders}).value();
  ASSERT_EQ(gate.kvs.size(), 2U);
  for (const KeyValue& kv : gate.kvs) EXPECT_EQ(kv.value.find("admissible"), std::string::npos);
}

TEST_F(BatchTest, ADeadWaiterGetsNothingThatOutlastsItsLease) {
  set_limit(2);
  Contender& leaves = join({.weight = 2});
  Contender& first = join({.id = "first"});
  Contender& second = join({.id = "second", .durable = true});
  release(leaves);
  wake(first);
  const Holder reserved = second.holder().value();
  EXPECT_FALSE(reserved.durable);
  EXPECT_EQ(store_.find(Keys("s").run("second")), nullptr);
  wake(second);
  ASSERT_TRUE(second.holds());
  EXPECT_TRUE(second.holder().value().durable);
  EXPECT_EQ(second.slot(), reserved.slot);
  EXPECT_NE(store_.find(Keys("s").run("second")), nullptr);
  release(second);
  EXPECT_FALSE(second.holder());
}

// A waiter that gives up would delete the run together with its reservation.
TEST_F(BatchTest, EndsAtAnIdWithAnUnfinishedRun) {
  set_limit(2);
  const Put run{.key = Keys("s").run("paused"), .value = semaphore::Run::paused({}).encode()};
  ASSERT_TRUE(store_.txn({.success = {run}}));
  Contender& leaves = join({.weight = 2});
  Contender& first = join({.id = "first"});
  Contender& paused = join({.id = "paused"});
  release(leaves);
  wake(first);
  EXPECT_EQ(slots(), Slots{0});
  paused.machine().cancel();
  paused.remove_keys();
  EXPECT_NE(store_.find(run.key), nullptr);
}

TEST_F(BatchTest, AfterAReleasePassesNobodyWhoHasJoinedLate) {
  set_limit(4);
  Contender& leaves = join({.weight = 4});
  Contender& first = join();
  Contender& late = contenders_.emplace_back(store_, PermitConfig{.demand = {.weight = 4}});
  const SendTxn look = late.request().value();
  late.answer(look, store_.txn(look.txn));
  ASSERT_TRUE(store_.txn({.success = {Put{.key = "another revision"}}}));
  join();
  wake(first);
  late.run();
  release(leaves);
  first.hear_of_deletion(leaves.machine().key());
  first.run();
  EXPECT_EQ(slots(), Slots{0});
}

TEST_F(BatchTest, ASessionDoesNotTrustItsCacheAfterARestore) {
  for (const bool has_caught_up : {false, true}) {
    contenders_.clear();
    store_ = {};
    set_limit(3);
    const auto cache = std::make_shared<SessionCache>();
    const auto try_once = [&]() -> Contender& {
      return join_with({.only_if_free = true, .cache = cache, .fewest_cached_holders = 1});
    };
    Contender& first = join();
    Contender& second = join();
    join();
    const sim::ModelStore backup = store_;
    release(first);
    release(second);
    release(try_once());
    ASSERT_TRUE(cache->holders);
    store_ = backup;
    while (has_caught_up && store_.revision() <= cache->revision) {
      ASSERT_TRUE(store_.txn({.success = {Put{.key = "another revision"}}}));
    }
    EXPECT_EQ(try_once().ended(), Errc::would_block);
    EXPECT_EQ(cache->revision, store_.revision());
  }
}

TEST_F(BatchTest, IncludesNobodyOnceFailuresAreCounted) {
  set_limit(3);
  Contender& leaves = join({.weight = 3});
  Contender& first = join();
  join();
  const StoredLimit strict{.limit = {.total = {3}, .failure_budget = 1}};
  ASSERT_TRUE(store_.txn({.success = {Put{.key = Keys("s").limit, .value = strict.encode()}}}));
  release(leaves);
  wake(first);
  EXPECT_EQ(slots(), Slots{0});
}

TEST_F(BatchTest, OfATransientSemaphoreIncludesOnlyThoseWhoNameItsLimit) {
  const auto transient = [](std::int64_t total, std::int64_t weight = 1) {
    return Demand{.weight = weight, .limit = SemaphoreLimit{.total = {total}}, .transient = true};
  };
  Contender& leaves = join(transient(4, 4));
  Contender& first = join(transient(4));
  Contender& second = join(transient(4));
  Contender& differs = join(transient(5));
  release(leaves);
  wake(first);
  EXPECT_EQ(slots(), (Slots{0, 1}));
  EXPECT_EQ(second.holder().value().transient_limit, first.holder().value().transient_limit);
  wake(differs);
  EXPECT_EQ(differs.ended(), Errc::invalid_argument);
}

TEST_F(BatchTest, AWaiterThatGivesUpLeavesNoPermit) {
  set_limit(2);
  Contender& leaves = join({.weight = 2});
  Contender& first = join();
  Contender& gives_up = join();
  gives_up.machine().cancel();
  release(leaves);
  wake(first);
  ASSERT_TRUE(gives_up.holder());
  gives_up.remove_keys();
  EXPECT_EQ(slots(), Slots{0});
}

TEST_F(BatchTest, AfterARefusalTheFirstWaiterAdmitsOnlyItself) {
  set_limit(2);
  Contender& leaves = join({.weight = 2});
  Contender& first = join();
  join();
  release(leaves);
  first.wake();
  const SendTxn look = first.request().value();
  first.answer(look, store_.txn(look.txn));
  first.answer(first.request().value(), Error{Errc::permission_denied, "permission denied"});
  first.run();
  EXPECT_TRUE(first.holds());
  EXPECT_EQ(slots(), Slots{0});
}

TEST_F(BatchTest, AdmitsNoMoreThanATransactionHolds) {
  set_limit(200);
  Contender& leaves = join({.weight = 200});
  Contender& first = join();
  for (int i = 0; i < 150; ++i) join();
  release(leaves);
  wake(first);
  EXPECT_EQ(slots().size(), kLargestBatch);
}

TEST_F(BatchTest, ASessionThatKnowsTheQueueIsBusyReadsOnlyTheLimit) {
  set_limit(2);
  join({.weight = 2});
  join();
  const auto cache = std::make_shared<SessionCache>();
  join_with({.cache = cache});
  Contender& next = contenders_.emplace_back(store_, PermitConfig{.nonce = 99, .cache = cache});
  const SendTxn look = next.request().value();
  ASSERT_EQ(look.txn.success.size(), 1U);
  EXPECT_EQ(std::get<Get>(look.txn.success.front()).key, Keys("s").limit);
  next.answer(look, store_.txn(look.txn));
  next.run();
  const Get newest{.key = Keys("s").gate, .range_end = Keys("s").holders, .limit = 1};
  EXPECT_TRUE(store_.get(newest)->kvs.at(0).key.ends_with("-63"));  // the nonce
}

std::size_t keys_in(const TxnResult& response) {
  std::size_t keys = 0;
  for (const OpResult& result : response.results) {
    if (const auto* read = std::get_if<GetResult>(&result)) keys += read->kvs.size();
    if (const auto* nested = std::get_if<TxnResult>(&result)) keys += keys_in(*nested);
  }
  return keys;
}

TEST_F(BatchTest, ASessionReadsManyHoldersOnlyOnce) {
  constexpr int kHolders = 100;
  set_limit(kHolders + 1);
  const auto cache = std::make_shared<SessionCache>();
  for (int i = 0; i < kHolders; ++i) join_with({.cache = cache});
  // Returns how many keys the try has read.
  const auto try_once = [&] {
    Contender& tries =
        contenders_.emplace_back(store_, PermitConfig{.only_if_free = true, .cache = cache});
    std::size_t keys = 0;
    while (const std::optional<SendTxn> next = tries.request()) {
      const TxnResult response = store_.txn(next->txn).value();
      keys += keys_in(response);
      tries.answer(*next, response);
    }
    return keys;
  };
  EXPECT_LE(try_once(), 3U);
  EXPECT_EQ(contenders_.back().slot(), kHolders);
  EXPECT_LE(try_once(), 3U);
  EXPECT_EQ(contenders_.back().ended(), Errc::would_block);
  // The session does not hear of this release, but the count of the holders shows it.
  release(contenders_.front());
  try_once();
  ASSERT_TRUE(contenders_.back().holds());
  EXPECT_EQ(contenders_.back().slot(), 0);
}

TEST_F(PermitMachineTest, AShortTimeOutGetsAFreePermitAndWaitsForNoRelease) {
  set_limit(1);
  for (const bool is_free : {true, false}) {
    Contender hurried(store_, {.deadline = Instant(1h) + 10ms});
    hurried.moment.now += 60ms;
    hurried.machine().on_timer(hurried.moment);
    hurried.run();
    hurried.machine().on_timer(hurried.moment);
    EXPECT_EQ(hurried.holds(), is_free);
    EXPECT_EQ(hurried.ended(), is_free ? std::nullopt : std::optional(Errc::timed_out));
  }
}

}  // namespace
}  // namespace conclave::semaphore
