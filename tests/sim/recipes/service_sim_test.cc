// A service that uses all four recipes, on a cluster that is slow or refuses its writes.

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/registry/registry_core.h"
#include "conclave/semaphore/entries.h"
#include "conclave/semaphore/permit_machine.h"
#include "conclave/session/turn/turn.h"

#include "tests/sim/recipes/recipe_process.h"
#include "tests/sim/recipes/seeds.h"

namespace conclave::sim {
namespace {

using namespace std::chrono_literals;

// Takes and releases a lock, a leadership and a permit in turn with its peers, with the library's
// default timeouts. It counts each success under the recipe's name, and each error under its code.
class Service final : public RecipeProcess {
 public:
  explicit Service(Simulation& simulation)
      : RecipeProcess(simulation.server, {}, /*calm=*/false,
                      simulation.report.counts["sessions lost"]),
        simulation_(simulation) {
    session_config_ = {.ttl = 10s, .margin = 1s, .open_timeout = 5s, .close_timeout = 2s};
    for (const char* recipe : {"lock", "election", "semaphore"}) take_later(recipe);
  }

  // Registers an instance, and changes its weight again and again.
  void announce(const std::string& id) {
    registry_ = std::make_shared<registry::RegistryCore>(client_, session_config_, OtherForms{},
                                                         world_.random().next());
    Instance instance;
    instance.service = "web";
    instance.id = id;
    instance.address = id + ":80";
    const auto registration = registry_->make_registration(instance, world_.random().next());
    registry_->start();
    registry_->announce(registration);
    simulation_.repeat(5s, 10s, [registration] {
      Instance changed = registration->instance();
      ++changed.weight;
      static_cast<void>(registration->change(changed));
    });
  }

  LeaseId lease() const { return session_->lease(); }
  void remove(session::RemoveKey what) { session_->remove_key(std::move(what), nullptr); }

 private:
  std::shared_ptr<session::Claim> make_claim(const std::string& recipe) {
    if (recipe == "semaphore") return semaphore::make_permit(session_, {.demand = {.name = "s"}});
    session::TurnConfig config;
    config.name = recipe;
    if (recipe == "election") config.kind = session::TurnKind::election;
    return session::make_turn(session_, std::move(config));
  }

  void take_later(const std::string& recipe) {
    executor_.run_at(executor_.now() + world_.between(1ms, 1s), [this, recipe] { take(recipe); });
  }

  void take(const std::string& recipe) {
    if (simulation_.ending) return;
    if (!has_session()) return take_later(recipe);
    claims_[recipe] = make_claim(recipe);
    const auto on_result = [this, recipe](const Result<void>& result) {
      if (!result) return end_turn(recipe, result);
      executor_.run_at(executor_.now() + 100ms, [this, recipe] {
        claims_[recipe]->release(
            executor_.now() + 5s,
            [this, recipe](const Result<void>& released) { end_turn(recipe, released); });
      });
    };
    claims_[recipe]->start(on_result, nullptr);
  }

  void end_turn(const std::string& recipe, const Result<void>& result) {
    simulation_.count(result ? recipe : std::string(name_of(result.error().code)));
    take_later(recipe);
  }

  Simulation& simulation_;
  std::map<std::string, std::shared_ptr<session::Claim>> claims_;
  std::shared_ptr<registry::RegistryCore> registry_;
};

class ServiceSimulation final : public Simulation {
 public:
  explicit ServiceSimulation(std::uint64_t seed) : Simulation(seed) {
    const semaphore::StoredLimit limit{.limit = {.total = {2}}};
    apply(Put{.key = limit_key_, .value = limit.encode()});
    server.on_change = [this](const std::vector<Event>& events) {
      if (events.front().kv.key.starts_with("+svc/")) count("registry");
    };
  }

  // One service is running when the disks become slow, and two start later.
  SimReport run_slowly() {
    add_service().announce("a");
    advance(5s);
    server.sync_time = world.chance(1, 2) ? 2s : world.between(1s, 2s);
    for (const char* id : {"b", "c"}) {
      advance(world.between(0s, 5s));
      add_service().announce(id);
    }
    for (int minute = 0; minute < 4; ++minute) {
      std::map<std::string, int> before = report.counts;
      advance(1min);
      for (const std::string recipe : {"lock", "election", "semaphore", "registry"}) {
        if (report.counts[recipe] < before[recipe] + 3) fail("too little progress: " + recipe);
      }
    }
    if (server.store().leases().size() != 9) {
      fail("not every session, registry and presence record has one lease");
    }
    // A release that was under way when the disks became slow may have missed its deadline.
    if (report.counts["unknown_outcome"] > 3) fail("releases keep timing out");
    for (const char* loss : {"sessions lost", "session_lost", "not_held", "unavailable"}) {
      if (report.counts[loss] > 0) fail(loss);
    }
    return report;
  }

  // `time_to_rest` begins with the last acquisition.
  void run_refused(const Error& refusal, Duration time_to_rest) {
    server.refusal = refusal;
    Service& service = add_service();
    advance(20s);
    ending = true;
    // A full store takes deletions, but this one refuses them with the other writes.
    if (refusal.code != Errc::permission_denied) server.refusal.reset();
    advance(time_to_rest);
    check_nothing_left(service);
  }

  void run_with_late_request() {
    Service& service = add_service();
    advance(5s);
    ending = true;
    service.remove({.key = "lock/late", .uncertain = true});
    for (int arrivals = 0; arrivals < 2; ++arrivals) {
      advance(10min);
      check_nothing_left(service);
      apply(Put{.key = "lock/late", .value = "", .lease = service.lease()});
    }
    advance(15s);
    check_nothing_left(service);
  }

 private:
  Service& add_service() { return *services_.emplace_back(std::make_unique<Service>(*this)); }

  void check_nothing_left(Service& service) {
    for (const auto& [key, kv] : server.store().keys()) {
      if (key != limit_key_) fail(key + " was left behind");
    }
    service.check_at_rest(*this);
  }

  const std::string limit_key_ = "+sem/s/limit";
  std::vector<std::unique_ptr<Service>> services_;
};

TEST(ServiceSimulation, MakesProgressWhileTheClusterIsSlowForMinutes) {
  expect_no_violation(100, [](std::uint64_t seed) { return ServiceSimulation(seed).run_slowly(); },
                      {"lock", "election", "semaphore", "registry"});
}

TEST(ServiceSimulation, RefusedAcquisitionsLeaveNothing) {
  const Error denied{Errc::permission_denied, "permission denied", ErrorReason::missing_right};
  const Error full{Errc::resource_exhausted, "database space exceeded", ErrorReason::store_full};
  for (const Error& refusal : {denied, full}) {
    ServiceSimulation simulation(1);
    simulation.run_refused(refusal, 5s);
    EXPECT_GT(simulation.report.counts[std::string(name_of(refusal.code))], 50);
    EXPECT_EQ(simulation.report.violations, std::vector<std::string>()) << refusal.message;
  }
}

TEST(ServiceSimulation, AKeyThatArrivesMinutesLateIsRemovedWithoutAWatch) {
  ServiceSimulation simulation(1);
  simulation.run_with_late_request();
  EXPECT_EQ(simulation.report.violations, std::vector<std::string>());
}

}  // namespace
}  // namespace conclave::sim
