#include <algorithm>
#include <utility>

#include <gtest/gtest.h>

#include "conclave/session/turn/turn_key.h"

#include "planted_bugs.h"
#include "tests/sim/recipes/lock_simulation.h"
#include "tests/sim/recipes/seeds.h"

namespace conclave::sim {
namespace {

using namespace std::chrono_literals;

// A `calm` run has no faults at all.
class LockSimulation final : public Simulation {
 public:
  LockSimulation(std::uint64_t seed, bool calm) : Simulation(seed), checker_(*this, names_) {
    setting_.calm = calm;
    if (!calm) weather_ = draw_weather(world);
    const std::uint64_t count = 2 + below(3);
    for (std::uint64_t i = 0; i < count; ++i) add_process();
    for (LeaseId lease = 1; lease <= 2; ++lease) {
      foreign_.push_back(std::make_unique<ForeignContender>(setting_, lease));
      foreign_.back()->start();
    }
  }

  SimReport run() {
    if (!setting_.calm) repeat(100ms, 2500ms, [this] { fault(); });
    advance(40s);
    heal();
    advance(40s);
    check_nothing_left();
    check_progress();
    return report;
  }

 private:
  void add_process() {
    processes_.push_back(std::make_unique<Process>(setting_, weather_));
    processes_.back()->start();
  }

  void check() override { checker_.check_held(); }

  void fault() {
    Process& process = *any_of(processes_);
    switch (below(9)) {
      case 0:
      case 1:
      case 2:
      case 3:
        return process.strike();
      case 4:
        return server.go_away(world.between(50ms, 4s));
      case 5:
        return compact();
      case 6:
        return operate();
      case 7:
        return put_stray_for_a_while(session::queue_prefix(names_[below(names_.size())]) +
                                     "notes-" + std::to_string(below(6)));
      case 8:
        if (!world.chance(1, 3)) return;
        process.executor().crash();
        return add_process();
    }
  }

  // Puts a key that belongs to no contender below a queue's prefix.
  void put_stray(const std::string& key) { apply(Put{.key = key, .value = "data"}); }

  // The key stays until an operator notices that etcdctl waits for it.
  void put_stray_for_a_while(const std::string& key) {
    put_stray(key);
    world.after(world.between(100ms, 4s), [this, key] {
      const KeyValue* left = server.store().find(key);
      if (left != nullptr && left->lease == 0) apply(Delete{.key = key});
    });
  }

  // An operator deletes a contender's key, overwrites it, or revokes its lease.
  void operate() {
    const std::string prefix = session::queue_prefix(names_[0]);
    std::vector<KeyValue> contenders;
    for (const auto& [key, kv] : server.store().keys()) {
      if (session::is_contender(prefix, key, kv.lease)) contenders.push_back(kv);
    }
    if (contenders.empty()) return;
    const KeyValue kv = contenders[below(contenders.size())];
    if (world.chance(1, 4)) {
      checker_.operator_revokes(kv.lease);
      static_cast<void>(server.store().revoke(kv.lease));
      return;
    }
    checker_.operator_deletes(kv);
    if (world.chance(1, 3)) return put_stray_for_a_while(kv.key);
    apply(Delete{.key = kv.key});
  }

  void heal() {
    ending = true;
    for (const auto& process : processes_) process->heal();
  }

  void check_nothing_left() {
    if (failed()) return;
    for (const auto& [key, kv] : server.store().keys()) {
      if (key.starts_with(session::queue_prefix(names_[0]))) {
        fail(key + " was left behind");
      }
    }
    for (const auto& process : processes_) {
      if (!process->idle()) fail("somebody still waits in an empty queue");
      process->check_at_rest(*this);
    }
  }

  void check_progress() {
    if (failed()) return;
    ending = false;
    weather_ = {};
    // These keys stay. The second looks like a copied key of ours.
    put_stray(session::queue_prefix(names_[0]) + "notes");
    put_stray(session::contender_key(names_[0], 1, session::TurnKind::lock, 1));
    const int before = report.counts["granted"];
    add_process();
    advance(10s);
    if (!failed() && report.counts["granted"] == before) {
      fail("nobody gets a turn any more");
    }
  }

  std::vector<std::string> names_{"a", "a/b"};
  Checker checker_;
  Setting setting_{world, server, checker_, names_, /*calm=*/false, ending};
  Weather weather_;
  std::vector<std::unique_ptr<Process>> processes_;
  std::vector<std::unique_ptr<ForeignContender>> foreign_;
};

SimReport run_lock(std::uint64_t seed) {
  return LockSimulation(seed, /*calm=*/false).run();
}

TEST(LockSimulation, HoldsUnderFaults) {
  expect_no_violation(400, run_lock,
                      {"granted", "would block", "timed out", "cancelled", "taken", "failed",
                       "writes", "writes refused", "sessions lost"});
}

TEST(LockSimulation, FindsEachPlantedBug) {
  expect_bugs_found(2000, run_lock,
                    {{PLANTED_BUG(session, wait_on_predecessor_only)},
                     {PLANTED_BUG(session, release_by_name)},
                     {PLANTED_BUG(session, ignore_expiry)},
                     {PLANTED_BUG(session, forget_cancelled_key)},
                     {PLANTED_BUG(session, forget_strays)},
                     {PLANTED_BUG(session, wait_for_strays)},
                     {PLANTED_BUG(session, pass_over_debris)},
                     {PLANTED_BUG(session, validity_from_receipt)}});
}

TEST(LockSimulation, LosesNothingInCalm) {
  for (std::uint64_t seed = 1; seed <= 50; ++seed) {
    SimReport report = LockSimulation(seed, /*calm=*/true).run();
    EXPECT_TRUE(report.violations.empty()) << "seed " << seed << ": " << report.violations[0];
    EXPECT_GT(report.counts["granted"], 20) << "seed " << seed;
    for (const char* loss : {"sessions lost", "writes refused", "taken", "failed"}) {
      EXPECT_EQ(report.counts[loss], 0) << "seed " << seed << ": " << loss;
    }
  }
}

}  // namespace
}  // namespace conclave::sim
