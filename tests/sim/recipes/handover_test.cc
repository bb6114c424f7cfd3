// Contenders that take a lock or a permit again and again without a pause: what a handover costs,
// and that its shortcuts hold.

#include <algorithm>
#include <cstdint>
#include <iostream>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/semaphore/permit_machine.h"
#include "conclave/session/turn/turn_key.h"

#include "planted_bugs.h"
#include "tests/sim/recipes/lock_simulation.h"
#include "tests/sim/recipes/seeds.h"
#include "tests/sim/recipes/store_faults.h"

namespace conclave::sim {
namespace {

using namespace std::chrono_literals;

// A process with one session, whose claims the test begins.
struct Racer {
  Racer(ModelServer& server, Weather weather)
      : executor(server.world(), 0s, 0),
        client(server, executor, weather),
        session(std::make_shared<session::SessionCore>(
            client, session::SessionConfig{60s, 6s, 20s, 2s, /*renew_interval=*/6s},
            server.world().random().next())) {
    session->open([](const Result<void>&) {});
  }

  void lock(session::TurnConfig config = {}) {
    if (config.name.empty()) config.name = "a";
    outcome.reset();
    claim = session::make_turn(session, std::move(config));
    claim->start([this](const Result<void>& result) { outcome = result; }, nullptr);
  }
  bool holds() const { return outcome.has_value() && claim->valid(); }
  void release() const {
    claim->release(executor.now() + 2s, [](const Result<void>&) {});
  }

  SimExecutor executor;
  ModelClient client;
  std::shared_ptr<session::SessionCore> session;
  std::shared_ptr<session::Claim> claim;
  std::optional<Result<void>> outcome;
};

class Race final : public Simulation {
 public:
  Race(std::uint64_t seed, int count, Weather weather = {.usual_max = 200us})
      : Simulation(seed), checker(*this, {"a"}) {
    for (int i = 0; i < count; ++i) racers.emplace_back(server, weather);
    advance(2s);
  }

  void begin() {
    for (Racer& racer : racers) contend(racer);
  }
  // Traffic for each turn, once the contenders have fallen into step.
  std::map<std::string, double> cost() {
    begin();
    advance(200ms);
    server.traffic = {};
    turns = 0;
    advance(200ms);
    EXPECT_GT(turns, 100);
    EXPECT_EQ(report.violations, std::vector<std::string>());
    const ModelTraffic& all = server.traffic;
    const double each = turns;
    std::cout << racers.size() << ": writes " << all.writes / each << ", reads " << all.reads / each
              << ", events " << all.notices / each << ", watches " << all.watches / each << "\n";
    return {{"writes", all.writes / each},
            {"reads", all.reads / each},
            {"events", all.notices / each},
            {"watches", all.watches / each}};
  }

  // Deletes several keys at one revision, as a hand-over does, or any one.
  void disturb() {
    const std::vector<KeyValue> queue =
        server.store().get(session::read_queue("a", SortOrder::ascending, 0)).value().kvs;
    if (queue.empty()) return;
    const std::size_t last = world.random().below(queue.size());
    Txn txn;
    for (std::size_t i = world.chance(2, 3) ? world.random().below(2) : last; i <= last; ++i) {
      checker.operator_deletes(queue[i]);
      deleted_at_[queue[i].create_revision] = world.now();
      txn.success.emplace_back(Delete{.key = queue[i].key});
    }
    static_cast<void>(server.store().txn(txn));
    if (world.chance(1, 8)) compact();
  }

  Checker checker;
  std::list<Racer> racers;
  Duration longest_hold = 0s;
  bool takes_permits = false;
  bool is_punctual = false;  // the network has no faults
  int turns = 0;
  std::set<std::string> keys;

 private:
  void check() override {
    checker.check_held();
    if (is_punctual) check_punctuality();
  }

  void contend(Racer& racer) {
    if (!racer.session->valid()) return;
    racer.claim =
        takes_permits
            ? semaphore::make_permit(
                  racer.session, {.demand = {.name = "s", .limit = SemaphoreLimit{.total = {1}}}})
            : session::make_turn(racer.session, {.name = "a", .value = ""});
    racer.claim->start([this, &racer](const Result<void>& result) { work(racer, result); },
                       nullptr);
  }

  void work(Racer& racer, const Result<void>& granted) {
    if (!granted) return racer.executor.post([this, &racer] { contend(racer); });
    ++turns;
    keys.insert(racer.claim->key());
    if (!takes_permits) checker.granted("a", racer.claim);
    const Duration hold = world.chance(1, 20) ? longest_hold : world.between(0s, longest_hold / 20);
    racer.executor.run_at(racer.executor.now() + hold, [this, &racer] {
      racer.claim->release(racer.executor.now() + 2s, [this, &racer](const Result<void>&) {
        racer.executor.post([this, &racer] { contend(racer); });
      });
    });
  }

  void check_punctuality() {
    const KeyValue* head = checker.head("a");
    const std::int64_t first = head == nullptr ? 0 : head->create_revision;
    if (std::exchange(first_, first) != first) first_since_ = world.now();
    if (first != 0 && world.now() > first_since_ + longest_hold + 50ms) {
      checker.fail(head->key + " does not take its turn");
    }
    for (const Racer& racer : racers) {
      if (!racer.claim || !racer.claim->valid()) continue;
      const auto deleted = deleted_at_.find(racer.claim->fence().revision);
      if (deleted != deleted_at_.end() && world.now() > deleted->second + 25ms + 25ms) {
        checker.fail(racer.claim->key() + " does not notice its loss");
      }
    }
  }

  std::int64_t first_ = 0;
  Instant first_since_{};
  std::map<std::int64_t, Instant> deleted_at_;  // by create revision
};

SimReport run_race(std::uint64_t seed) {
  const bool calm = seed % 2 == 0;
  const Weather faults{.request_lost = 2,
                       .reply_lost = 2,
                       .slow = 50,
                       .stray = 5,
                       .watch_fails = 5,
                       .slow_max = 100ms};
  Race race(seed, 2 + static_cast<int>(seed % 7), calm ? Weather() : faults);
  race.longest_hold = 80ms;
  race.is_punctual = calm;
  race.begin();
  for (int i = 0; i < 40; ++i) {
    race.advance(race.world.between(0ms, 100ms));
    race.disturb();
  }
  if (calm && race.turns < 20) race.fail("hardly anybody has had a turn");
  return race.report;
}

TEST(Handover, HoldsUnderFaults) {
  expect_no_violation(100, run_race, {});
}

TEST(Handover, FindsEachPlantedBug) {
  expect_bugs_found(200, run_race,
                    {{PLANTED_BUG(session, predecessor_stands_for_all)},
                     {PLANTED_BUG(session, follows_part_of_queue)},
                     {PLANTED_BUG(session, judges_single_events)},
                     {PLANTED_BUG(session, follower_overlooks_gap)},
                     {PLANTED_BUG(session, follower_gets_old_events)},
                     {PLANTED_BUG(session, holder_never_watches)},
                     {PLANTED_BUG(session, reuses_uncertain_key)}});
}

TEST(Handover, ALockWithoutRivalsCostsTwoWritesOfOneKey) {
  Race race(1, 1);
  const auto cost = race.cost();
  EXPECT_NEAR(cost.at("writes"), 2, 0.02);
  EXPECT_EQ(cost.at("reads") + cost.at("watches") + cost.at("events"), 0);
  EXPECT_EQ(race.keys.size(), 1U);
}

TEST(Handover, TheFirstInLineNeitherReadNorOpenWatches) {
  for (const int count : {2, 4}) {
    const auto cost = Race(1, count).cost();
    EXPECT_NEAR(cost.at("writes"), 2, 0.02);
    // A watch ends if its session finds nobody ahead many times in a row.
    EXPECT_LE(cost.at("reads") + cost.at("watches"), 0.05);
    EXPECT_LE(cost.at("events"), count + 0.02);
  }
}

TEST(Handover, InALongQueueAReleaseWakesOne) {
  for (const int count : {16, 128}) {
    const auto cost = Race(1, count).cost();
    EXPECT_NEAR(cost.at("writes"), 2, 0.02);
    EXPECT_LE(cost.at("reads"), 1.02);
    EXPECT_LE(cost.at("events"), 1.02);
    EXPECT_LE(cost.at("watches"), 0.02);
  }
}

TEST(Handover, APermitPassesWithoutARead) {
  // The one read is that which begins each acquisition.
  for (const auto& [count, reads, watches] :
       {std::tuple{1, 1.02, 0.0}, {2, 1.05, 0.05}, {16, 2.1, 2.1}}) {
    Race race(1, count);
    race.takes_permits = true;
    race.longest_hold = 4ms;
    const auto cost = race.cost();
    EXPECT_LE(cost.at("reads"), reads);
    EXPECT_LE(cost.at("watches"), watches);
  }
}

TEST(Handover, AWaiterHasNoTurnInAStoreThatHasGoneBack) {
  for (const bool same_id : {false, true}) {
    for (const bool wiped : {false, true}) {
      Race race(1, 2);
      Racer& holder = race.racers.front();
      Racer& waiter = race.racers.back();
      holder.lock();
      race.advance(10ms);
      const ModelStore backup = race.server.store();
      waiter.lock();
      race.advance(10ms);
      wiped ? wipe_store(race.server, same_id) : restore_store(race.server, backup, same_id);
      race.advance(10ms);
      holder.release();
      race.advance(2s);
      ASSERT_TRUE(waiter.outcome.has_value());
      EXPECT_FALSE(waiter.outcome.value().has_value());
    }
  }
}

TEST(Handover, AWriterDoesNotAdoptAReadersKeyFromABackup) {
  for (const bool planted : {false, true}) {
    planted::session::adopts_earlier_key = planted;
    Race race(1, 1);
    Racer& racer = race.racers.front();
    racer.lock({.name = "a", .value = "host=\nmode=shared\n", .shared = true});
    race.advance(10ms);
    const ModelStore backup = race.server.store();
    racer.release();
    race.advance(10ms);
    restore_store(race.server, backup, /*same_id=*/true);
    racer.lock();
    race.advance(500ms);
    planted::session::adopts_earlier_key = false;
    ASSERT_TRUE(racer.holds());
    EXPECT_EQ(session::is_reader("a/", *race.server.store().find(racer.claim->key())), planted);
  }
}

TEST(Handover, ADetachedLockGetsANewKey) {
  Race race(1, 1);
  Racer& racer = race.racers.front();
  std::vector<std::string> keys;
  for (const bool needs_new_key : {false, true, false}) {
    racer.lock({.name = "a", .value = "", .needs_new_key = needs_new_key});
    race.advance(10ms);
    keys.push_back(racer.claim->key());
    racer.release();
    race.advance(10ms);
  }
  EXPECT_NE(keys[1], keys[0]);
  EXPECT_EQ(keys[2], keys[0]);
}

TEST(Handover, WaitersFarBackRenewLessOftenAndCatchUp) {
  for (const bool planted : {false, true}) {
    planted::session::new_holder_stays_relaxed = planted;
    Race race(1, 12);
    for (Racer& racer : race.racers) {
      racer.session->relax_while_waiting();
      racer.lock();
      race.advance(10ms);
    }
    race.advance(10s);
    race.server.traffic = {};
    race.advance(60s);
    EXPECT_EQ(race.server.traffic.renewals, 2 * 10 + 10 * 3);
    race.advance(8s);  // 14 s after the last renewal of those far back
    for (Racer& racer : race.racers) {
      ASSERT_TRUE(racer.holds());
      EXPECT_FALSE(racer.session->is_catching_up());
      const Duration left = racer.claim->valid_until() - racer.executor.now();
      if (&racer == &race.racers.back()) {
        EXPECT_EQ(left < 60s - 6s - 6s, planted);
      }
      racer.release();
      race.advance(10ms);
    }
    planted::session::new_holder_stays_relaxed = false;
  }
}

}  // namespace
}  // namespace conclave::sim
