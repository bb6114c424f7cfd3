#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include <gtest/gtest.h>

#include "conclave/catalog/agent/routes.h"

#include "planted_bugs.h"
#include "tests/sim/recipes/model_disk.h"
#include "tests/sim/recipes/seeds.h"

namespace conclave::sim {
namespace {

using namespace std::chrono_literals;

// Applications register, report and leave, while the agent is killed, its machine reboots and its
// disk fills. At every moment the agent must announce what it has acknowledged, by the latest
// result of each check, and nothing else may get requests.
class AgentSimulation final : public Simulation, private catalog::AgentPorts {
 public:
  using Simulation::Simulation;

  SimReport run() {
    restart();
    repeat(10ms, 700ms, [this] { act("app-" + std::to_string(below(4))); });
    repeat(1s, 8s, [this] { strike(); });
    repeat(100ms, 100ms, [this] { tick(); });
    advance(60s);
    return report;
  }

 private:
  static constexpr Duration kTtl = 4s;
  static constexpr Duration kCrashTime = 41s;  // for which the agent remembers a crash

  // What an application may expect of the agent.
  struct App {
    std::uint64_t port = 0;
    std::uint64_t definition = 0;  // grows with each new form of its check
    bool is_in_maintenance = false;
    std::optional<bool> passes = false;  // nullopt: a restarted agent has yet to probe it
    Instant reported_at{};
    bool may_be_unsaved = false;  // the disk has refused one of its changes
    bool has_listened = false;    // since it has registered
    std::optional<Instant> crashed_at{};
    int boot = 0;  // in which its registration was saved
  };
  struct Announced {
    Instance instance;
    Instant since;
  };

  static bool has_ttl(const std::string& id) { return id < "app-2"; }

  int put(const std::string& target, std::string body = {}) {
    http::Request request{.method = "PUT", .body = std::move(body)};
    static_cast<void>(http::read_target("/v1/agent/" + target, request));
    return catalog::answer_agent(*agent_, world.now(), request).response.status;
  }

  void act(const std::string& id) {
    tick();
    const auto found = apps_.find(id);
    const std::uint64_t choice = below(10);
    if (choice < 2) {
      register_app(id);
    } else if (choice == 2) {
      if (put("service/deregister/" + id) != 200) fail("a deregistration is refused");
      apps_.erase(id);
    } else if (found == apps_.end()) {
      if (put("check/pass/service:" + id) != 404) fail("an unknown check is not unknown");
    } else if (choice == 3) {
      App& app = found->second;
      app.is_in_maintenance = world.chance(1, 2);
      const char* const query = app.is_in_maintenance ? "?enable=true" : "?enable=false";
      app.may_be_unsaved = put("service/maintenance/" + id + query) != 200;
    } else if (has_ttl(id)) {
      App& app = found->second;
      const bool passes = choice > 4;
      if (put((passes ? "check/pass/service:" : "check/fail/service:") + id) != 200) {
        fail("a heartbeat is refused");
      }
      set_ttl_status(app, passes);
      app.reported_at = world.now();
    }
  }

  void register_app(const std::string& id) {
    App app = apps_.contains(id) ? apps_.at(id) : App();
    const std::uint64_t former_port = std::exchange(app.port, 80 + below(2));
    app.boot = disk_.is_full ? -1 : boots_;
    app.has_listened = false;
    app.crashed_at.reset();
    if (app.definition == 0 || world.chance(1, 2)) {
      app.definition = ++last_definition_;
      app.reported_at = world.now();
    }
    const std::string check =
        has_ttl(id) ? R"("TTL":"4s","Notes":")" : R"("Interval":"1s","TCP":"localhost:)";
    const int status = put("service/register", R"({"Name":"web","ID":")" + id + R"(","Port":)" +
                                                   std::to_string(app.port) + R"(,"Check":{)" +
                                                   check + std::to_string(app.definition) + "\"}}");
    count(status == 200 ? "registered" : "refused");
    if (status != 200 && !disk_.is_full) fail("a registration is refused");
    if (status != 200) return;
    apps_[id] = app;
    if (app.port == former_port) return;
    const auto is_replaced = [&](const auto& other) {
      const auto& crashed_at = other.second.crashed_at;
      return other.second.port == app.port && crashed_at && world.now() < *crashed_at + kCrashTime;
    };
    if (std::erase_if(apps_, is_replaced) > 0) count("replaced");
  }

  void set_ttl_status(App& app, bool passes) const {
    if (app.passes != passes && disk_.is_full) app.may_be_unsaved = true;
    app.passes = passes;
  }

  void tick() {
    agent_->on_timer(world.now());
    for (auto& [id, app] : apps_) {
      if (has_ttl(id) && world.now() >= app.reported_at + kTtl) set_ttl_status(app, false);
    }
  }

  void strike() {
    tick();
    if (world.chance(1, 3)) {
      disk_.is_full = !disk_.is_full;
      return;
    }
    const bool reboots = world.chance(1, 3);
    count(reboots ? "rebooted" : "killed");
    if (reboots) ++boots_;
    restart();
    for (auto& [id, app] : apps_) {
      app.reported_at = world.now();
      const auto restored = agent_->services().find(id);
      if (restored == agent_->services().end()) return fail(id + " is forgotten");
      if (std::exchange(app.may_be_unsaved, false)) {
        app.is_in_maintenance = restored->second.maintenance.has_value();
        app.passes =
            restored->second.checks.at(0).definition.status == catalog::CheckStatus::passing;
      }
      if (reboots) app.passes = false;
      if (has_ttl(id)) continue;
      app.passes.reset();
      app.has_listened = true;
      // A later change, such as maintenance, may have shown the agent that the application lives.
      const bool may_be_dead = app.boot != boots_ && restored->second.is_of_former_boot;
      app.crashed_at = reboots || may_be_dead ? std::optional(world.now()) : std::nullopt;
    }
  }

  void restart() {
    announced_.clear();
    ++process_;
    catalog::AgentPorts& ports = *this;
    agent_ = std::make_unique<catalog::Agent>(
        catalog::AgentConfig{.host = "10.0.0.1", .boot_id = std::to_string(boots_)}, disk_, ports);
    if (!agent_->start(world.now())) fail("the agent does not start");
  }

  void check() override {
    std::map<std::string, Announced> others = announced_;
    for (const auto& [id, app] : apps_) {
      const auto found = others.extract(id + "@10.0.0.1:" + std::to_string(app.port));
      const auto has = [&](InstanceStatus status) {
        return found && found.mapped().instance.status == status;
      };
      using enum InstanceStatus;
      bool is_right = !found || has(draining);
      if (app.passes) is_right = *app.passes ? has(up) : has(starting) || has(down);
      if (app.is_in_maintenance) is_right = has(draining);
      if (!is_right) fail(id + " is not announced as it is");
      if (has(up)) count("up");
    }
    for (const auto& [id, left] : others) {
      if (left.instance.status != InstanceStatus::draining)
        fail(id + " has left, and does not drain");
      if (world.now() > left.since + 4s) fail(id + " is left behind");
    }
  }

  void announce(const Instance& instance) override {
    announced_[instance.id] = {instance, world.now()};
  }
  void withdraw(const std::string&, const std::string& id) override {
    const auto gone = announced_.extract(id);
    if (!gone || world.now() < gone.mapped().since + 3s) fail(id + " is withdrawn without a drain");
    count("withdrawn");
  }
  void probe(const catalog::ProbeId& id, const ProbeTarget& target, Duration) override {
    world.after(world.between(1ms, 2s), [this, id, definition = target.port, process = process_] {
      if (process != process_) return;
      const bool passes = world.chance(3, 4);
      const bool listens = passes || world.chance(1, 2);
      const Error failure{listens ? Errc::io : Errc::unavailable, "it fails"};
      agent_->on_probed(world.now(), id, passes ? Result<void>() : failure);
      const auto app = apps_.find(id.check_id.substr(id.check_id.find(':') + 1));
      if (app == apps_.end() || app->second.definition != definition) return;
      app->second.passes = passes;
      if (listens) app->second.has_listened = true;
      if (!listens && app->second.has_listened) app->second.crashed_at = world.now();
    });
  }
  void forget_probe(const catalog::ProbeId&) override {}
  void warn(const std::string&) override {}

  ModelDisk disk_;
  std::unique_ptr<catalog::Agent> agent_;
  int process_ = 0;
  int boots_ = 0;
  std::uint64_t last_definition_ = 0;
  std::map<std::string, App> apps_;
  std::map<std::string, Announced> announced_;  // by the present process
};

SimReport run_agent(std::uint64_t seed) {
  return AgentSimulation(seed).run();
}

TEST(AgentSimulation, HoldsUnderFaults) {
  expect_no_violation(
      100, run_agent,
      {"registered", "refused", "up", "withdrawn", "killed", "rebooted", "replaced"});
}

TEST(AgentSimulation, FindsEachPlantedBug) {
  expect_bugs_found(100, run_agent,
                    {{PLANTED_BUG(catalog, acknowledge_unsaved)},
                     {PLANTED_BUG(catalog, forget_maintenance)},
                     {PLANTED_BUG(catalog, announce_before_probe)},
                     {PLANTED_BUG(catalog, trust_former_boot)},
                     {PLANTED_BUG(catalog, take_late_result)},
                     {PLANTED_BUG(catalog, keep_old_address)},
                     {PLANTED_BUG(catalog, keep_predecessor)},
                     {PLANTED_BUG(catalog, skip_drain)}});
}

}  // namespace
}  // namespace conclave::sim
