#include <algorithm>
#include <map>
#include <memory>
#include <ranges>
#include <set>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/registry/presence.h"
#include "conclave/registry/registry_core.h"

#include "planted_bugs.h"
#include "tests/sim/recipes/recipe_process.h"
#include "tests/sim/recipes/seeds.h"
#include "tests/sim/recipes/store_faults.h"

namespace conclave::sim {
namespace {

using namespace std::chrono_literals;

// A process with one instance of the service "web".
class PresentProcess final : public RecipeProcess {
 public:
  PresentProcess(ModelServer& server, int& sessions_lost, const std::string& id)
      : RecipeProcess(server, Weather{}, true, sessions_lost) {
    session_config_.ttl = 6s;
    session_config_.margin = session::default_margin(session_config_.ttl);
    registry_ = std::make_shared<registry::RegistryCore>(client_, session_config_, OtherForms{},
                                                         world_.random().next());
    registration = registry_->make_registration({.service = "web", .id = id, .address = id + ":80"},
                                                world_.random().next());
    executor_.post([this] {
      registry_->start();
      registry_->announce(registration);
    });
  }

  void stop() {
    executor_.post([this] {
      registry_->withdraw_and_close(executor_.now() + 2s,
                                    [this](const Result<void>&) { executor_.crash(); });
    });
  }

  std::shared_ptr<registry::RegistrationCore> registration;

 private:
  std::shared_ptr<registry::RegistryCore> registry_;
};

// One thing after the other happens to a service. No instance may ever seem lost that is not, and
// the lost ones must be named when their TTL has passed.
class PresenceSimulation final : public Simulation {
 public:
  using Simulation::Simulation;

  SimReport run() {
    for (std::uint64_t more = 1 + below(5); more > 0; --more) start(new_id());
    advance(1s);
    for (int step = 0; step < 12 && !failed(); ++step) {
      act();
      advance(8s);
      std::erase_if(lost_, [this](const auto& one) { return one.second <= living_.size(); });
      if (named() != std::set(std::from_range, std::views::keys(lost_)))
        fail("a loss is not named");
      may_be_named_ = named();
    }
    if (below(30) == 0) check_next_day();
    return report;
  }

 private:
  void act() {
    if (living_.empty()) return start(new_id());
    const std::string id = any_of(living_).first;
    switch (below(10)) {
      case 0:
        return start(new_id());
      case 1:
        return stop(id);
      case 2:
        stop(id);
        advance(world.between(100ms, 10s));
        return start(id);
      case 3:
        kill(id);
        advance(world.between(0s, 3s));
        return start(id);
      case 4:
        return replace_some();
      case 5:
        return lose(id);
      case 6:
        if (lost_.empty()) return;
        count("returned");
        return start(lost_.extract(lost_.begin()).key());
      case 8:
        return replace_starting_first(id);
      case 7:
        count("outage");
        restart_store(server, 20s);
        return advance(22s);
      default:
        return declare_dead(id);
    }
  }

  std::string new_id() { return "host-" + std::to_string(processes_.size()); }
  void start(const std::string& id) {
    processes_.push_back(std::make_unique<PresentProcess>(server, sessions_lost_, id));
    living_[id] = processes_.back().get();
  }
  void stop(const std::string& id) { living_.extract(id).mapped()->stop(); }
  void kill(const std::string& id) { living_.extract(id).mapped()->executor().crash(); }

  void lose(const std::string& id) {
    advance(61s);  // until then, a new instance counts as a replacement
    lost_[id] = living_.size();
    may_be_named_.insert(id);
    kill(id);
    count("lost");
  }

  // Each replacement is there before the key of its predecessor has expired.
  void replace_some() {
    const auto ids = std::ranges::to<std::vector>(std::views::keys(living_));
    for (std::size_t i = lost_.empty() ? below(ids.size()) + 1 : 1; i > 0; --i) {
      kill(ids.at(i - 1));
      advance(world.between(0ms, 300ms));
      start(new_id());
      advance(world.between(0ms, 300ms));
      count("replaced");
    }
  }

  void replace_starting_first(const std::string& id) {
    if (!lost_.empty()) return;
    advance(11min);  // until then, growth may only undo a restart
    start(new_id());
    advance(world.between(0s, 50s));
    kill(id);
    count("surge");
  }

  void declare_dead(const std::string& id) {
    const registry::RegistrationCore& registration = *living_.at(id)->registration;
    const auto holds = [&](Incarnation incarnation) {
      const Txn txn{registry::still_registered(registration.instance(), incarnation)};
      return server.store().txn(txn).value().succeeded;
    };
    const std::stop_token lost = registration.lost();
    const Incarnation before = registration.standing().incarnation;
    if (lost.stop_requested() || !holds(before)) return fail(id + " counts as dead too early");
    may_be_named_.insert(id);
    if (world.chance(1, 2)) {
      apply(Delete{registry::instance_key("web", id)});
    } else {
      static_cast<void>(server.store().revoke(before.lease));
    }
    advance(8s);
    if (!lost.stop_requested() || holds(before)) fail(id + " does not know that it was dead");
    if (registration.lost().stop_requested() || !holds(registration.standing().incarnation)) {
      fail(id + " has not come back");
    }
    count("declared dead");
  }

  void check_next_day() {
    if (living_.empty()) return;
    while (living_.size() > 1) stop(living_.begin()->first);
    advance(25h);
    if (!named().empty()) fail("a loss has lasted for more than a day");
    const std::string id = living_.begin()->first;
    may_be_named_ = {id};
    kill(id);
    advance(8s);
    if (named() != may_be_named_) fail("an old instance is not missed");
    count("next day");
  }

  std::set<std::string> named() {
    std::vector<const KeyValue*> keys;
    for (const auto& [key, kv] : server.store().keys()) keys.push_back(&kv);
    std::set<std::string> ids;
    const std::uint64_t cluster_id = processes_.front()->client().cluster_id();
    for (const auto& one : registry::Census(keys, cluster_id).lost()) ids.insert(one.instance.id);
    return ids;
  }

  void check() override {
    const std::int64_t revision = server.store().revision();
    if (std::exchange(checked_revision_, revision) == revision) return;
    for (const std::string& id : named()) {
      if (!may_be_named_.contains(id)) fail("a false alarm about " + id);
    }
  }

  int sessions_lost_ = 0;
  std::vector<std::unique_ptr<PresentProcess>> processes_;
  std::map<std::string, PresentProcess*> living_;
  std::map<std::string, std::size_t> lost_;  // with the size of the service before the loss
  std::set<std::string> may_be_named_;
  std::int64_t checked_revision_ = 0;
};

SimReport run_presence(std::uint64_t seed) {
  return PresenceSimulation(seed).run();
}

TEST(PresenceSimulation, NamesTheLostInstancesAndNoOthers) {
  expect_no_violation(
      60, run_presence,
      {"lost", "returned", "replaced", "surge", "outage", "declared dead", "next day"});
}

TEST(PresenceSimulation, FindsEachPlantedBug) {
  expect_bugs_found(300, run_presence,
                    {{PLANTED_BUG(registry, keep_replaced_record)},
                     {PLANTED_BUG(registry, forget_replaced_early)}});
}

TEST(PresenceSimulation, TheCostOfALargeServiceIsLinear) {
  Simulation simulation(1);
  int sessions_lost = 0;
  std::vector<std::unique_ptr<PresentProcess>> processes;
  constexpr int kInstances = 400;
  processes.reserve(kInstances);
  for (int i = 0; i < kInstances; ++i) {
    processes.push_back(
        std::make_unique<PresentProcess>(simulation.server, sessions_lost, std::to_string(i)));
  }
  simulation.advance(5s);
  EXPECT_EQ(simulation.server.store().keys().size(), 2U * kInstances);
  EXPECT_LT(simulation.server.store().revision(), 3 * kInstances);
}

}  // namespace
}  // namespace conclave::sim
