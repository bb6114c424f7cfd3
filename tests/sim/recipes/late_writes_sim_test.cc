// Holders overwrite their values again and again, while writes that they have given up arrive up to
// six seconds late. An acknowledged value must never be replaced by an older one.

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include <gtest/gtest.h>

#include "conclave/registry/entries.h"
#include "conclave/registry/registry_core.h"
#include "conclave/semaphore/permit_machine.h"
#include "conclave/session/holding.h"
#include "conclave/session/turn/turn.h"
#include "conclave/session/write_order.h"

#include "planted_bugs.h"
#include "tests/sim/recipes/recipe_process.h"
#include "tests/sim/recipes/seeds.h"

namespace conclave::sim {
namespace {

using namespace std::chrono_literals;

// A handle that leaves its claim held, because a simulated process cannot block in a destructor.
struct BorrowedHandle final : Holding {
  explicit BorrowedHandle(std::shared_ptr<session::Claim> claim) : Holding(std::move(claim)) {}
  ~BorrowedHandle() { let_go(); }
};

// Holds a permit and saves checkpoints, or leads and proclaims. Its values are rising numbers.
class NumberWriter final : public RecipeProcess {
 public:
  NumberWriter(Simulation& simulation, Weather weather, bool leads)
      : RecipeProcess(simulation.server, weather, false, simulation.report.counts["sessions lost"]),
        simulation_(simulation),
        leads_(leads) {
    act_later();
  }

  std::int64_t acknowledged() const { return acknowledged_; }

  void check() {
    const KeyValue* stored = simulation_.server.store().find(key_);
    if (stored == nullptr || std::stoll(stored->value) >= acknowledged_) return;
    simulation_.fail(key_ + " went back from " + std::to_string(acknowledged_) + " to " +
                     stored->value);
  }

 private:
  void act_later() {
    executor_.run_at(executor_.now() + world_.between(1ms, 400ms), [this] {
      if (claim_ && claim_->valid()) return leads_ ? proclaim(++last_) : save(++last_);
      has_session() ? acquire() : act_later();
    });
  }

  void acquire() {
    if (leads_) {
      claim_ = session::make_turn(
          session_,
          {.name = "e", .kind = session::TurnKind::election, .value = std::to_string(last_)});
    } else {
      semaphore::Demand demand{.name = "s", .limit = SemaphoreLimit{.total = {1}}};
      demand.id = "job";
      claim_ = semaphore::make_permit(session_, {.demand = std::move(demand)});
    }
    const auto ended = [this](const Result<void>& granted) {
      if (granted) {
        key_ = leads_ ? claim_->key() : semaphore::Keys("s").checkpoint("job");
        order_.note_revision(claim_->fence().revision);
      }
      act_later();
    };
    claim_->start(ended, nullptr);
  }

  void save(std::int64_t number) {
    GuardedTxn put = BorrowedHandle(claim_).txn().then(Put{key_, std::to_string(number)});
    put.async_commit({.deadline = executor_.now() + 1s},
                     [this, number](const Result<TxnResult>& saved) {
                       if (saved) {
                         simulation_.count("saved");
                         acknowledged_ = number;
                       } else if (saved.error().code == Errc::unknown_outcome) {
                         simulation_.count("unanswered");
                       }
                       act_later();
                     });
  }

  void proclaim(std::int64_t number) {
    GuardedTxn put(client_, claim_->guard());
    put.then(Put{key_, std::to_string(number), claim_->session().lease()});
    const Txn sent = order_.ordered(put.build(), key_);
    client_.txn(sent, executor_.now() + 1s, [this, put, sent, number](Result<TxnResult> answer) {
      if (answer && order_.needs_repeat(sent, *answer)) {
        simulation_.count("repeated");
        return proclaim(number);
      }
      if (put.read(std::move(answer))) {
        simulation_.count("proclaimed");
        acknowledged_ = number;
      }
      act_later();
    });
  }

  Simulation& simulation_;
  bool leads_;
  std::shared_ptr<session::Claim> claim_;
  std::string key_;
  session::WriteOrder order_;
  std::int64_t last_ = 0;
  std::int64_t acknowledged_ = 0;
};

// Announces an instance whose health comes and goes, so the same value is often wanted again.
// Beside it, one short-lived instance after the other is announced and withdrawn.
class FlappingInstance final : public RecipeProcess {
 public:
  FlappingInstance(Simulation& simulation, Weather weather)
      : RecipeProcess(simulation.server, weather, false, simulation.report.counts["sessions lost"]),
        simulation_(simulation),
        registry_(std::make_shared<registry::RegistryCore>(client_, session_config_, OtherForms{},
                                                           world_.random().next())),
        registration_(registry_->make_registration(wanted_, world_.random().next())) {
    executor_.post([this] {
      registry_->start();
      registry_->announce(registration_);
      flap_later();
    });
  }

  bool is_registered() const {
    return registration_->standing().state == RegistrationState::registered;
  }

  void check() {
    const KeyValue* stored = simulation_.server.store().find(registry::instance_key("web", "a"));
    if (stored == nullptr || !is_registered()) return;
    simulation_.count("registered");
    const std::string status(name_of(wanted_.status));
    if (stored->value.find("status=" + status + "\n") != std::string::npos) return;
    simulation_.fail("an instance went back from " + status + " to " + stored->value);
  }

 private:
  void flap_later() {
    executor_.run_at(executor_.now() + world_.between(1ms, 1s), [this] {
      if (brief_) brief_->withdraw();
      if (simulation_.ending) return;
      const std::uint64_t nonce = world_.random().next();
      brief_ = registry_->make_registration(
          {.service = "brief", .id = std::to_string(nonce), .address = "10.0.0.8:80"}, nonce);
      registry_->announce(brief_);
      wanted_.status = world_.chance(1, 2) ? InstanceStatus::up : InstanceStatus::down;
      if (!registration_->change(wanted_)) simulation_.fail("a change was refused");
      flap_later();
    });
  }

  Simulation& simulation_;
  Instance wanted_{.service = "web", .id = "a", .address = "10.0.0.7:80"};
  std::shared_ptr<registry::RegistryCore> registry_;
  std::shared_ptr<registry::RegistrationCore> registration_;
  std::shared_ptr<registry::RegistrationCore> brief_;
};

class LateWrites final : public Simulation {
 public:
  explicit LateWrites(std::uint64_t seed) : Simulation(seed) {}

  SimReport run() {
    repeat(2s, 20s, [this] { (world.chance(1, 2) ? job_ : leader_).strike(); });
    advance(30s);
    ending = true;
    job_.heal();
    leader_.heal();
    instance_.heal();
    const std::int64_t saved = job_.acknowledged();
    const std::int64_t proclaimed = leader_.acknowledged();
    advance(30s);
    if (failed()) return report;
    if (job_.acknowledged() == saved || leader_.acknowledged() == proclaimed) {
      fail("a holder can no longer write");
    }
    if (!instance_.is_registered()) fail("the instance stays pending");
    for (const auto& [key, kv] : server.store().keys()) {
      if (key.starts_with(registry::service_prefix("brief"))) fail(key + " has come back");
    }
    return report;
  }

 private:
  Weather weather_with_strays() {
    Weather weather = draw_weather(world);
    weather.stray = 50 + below(250);
    return weather;
  }

  void check() override {
    job_.check();
    leader_.check();
    instance_.check();
  }

  NumberWriter job_{*this, weather_with_strays(), /*leads=*/false};
  NumberWriter leader_{*this, weather_with_strays(), /*leads=*/true};
  FlappingInstance instance_{*this, weather_with_strays()};
};

SimReport run_late_writes(std::uint64_t seed) {
  return LateWrites(seed).run();
}

TEST(LateWritesSimulation, HoldsUnderFaults) {
  expect_no_violation(
      100, run_late_writes,
      {"saved", "unanswered", "proclaimed", "registered", "repeated", "sessions lost"});
}

TEST(LateWritesSimulation, FindsEachPlantedBug) {
  expect_bugs_found(200, run_late_writes,
                    {{PLANTED_BUG(session, overwrite_in_any_order), "went back"},
                     {PLANTED_BUG(session, forget_unanswered_write), "went back"},
                     {PLANTED_BUG(registry, forget_late_requests), "has come back"},
                     {PLANTED_BUG(registry, overlook_late_write), "an instance went back"},
                     {PLANTED_BUG(registry, overlook_write_under_way), "an instance went back"}});
}

}  // namespace
}  // namespace conclave::sim
