// Draws sites whose instances are registered in every way that the manual describes, and compares
// what each host takes for its own with where the instances really run.
#include <algorithm>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/base/random.h"
#include "conclave/rollout/location/name_finder.h"
#include "conclave/rollout/rules/capacity.h"
#include "conclave/runner/rollout/drain_survey.h"

#include "planted_bugs.h"
#include "tests/sim/recipes/seeds.h"

namespace conclave::sim {
namespace {

class SiteSimulation {
 public:
  explicit SiteSimulation(std::uint64_t seed) : random_(seed) {}

  SimReport run() && {
    for (std::uint64_t i = 2 + random_.below(3); i > 0; --i) add_machine();
    for (Machine& machine : machines_) {
      for (std::uint64_t i = random_.below(5); i > 0; --i) add_instance(machine);
    }
    for (const Machine& machine : machines_) check_admission(machine);
    for (const Machine& machine : machines_) {
      permits_.add(rollout::LocatedHost::of_permit(holders_.at(machine.number)));
    }
    for (Machine& machine : machines_) check_drain(machine);
    return std::move(report_);
  }

 private:
  struct Machine {
    std::size_t number = 0;
    std::string name{};
    std::string address{};
    std::string fingerprint{};
    bool is_behind_nat = false;  // All such machines have the same two addresses.
    bool is_root = false;
    int container_count = 0;
    std::vector<std::string> containers{};
    std::set<std::uint16_t> ports{};
  };
  struct Placed {
    KeyValue kv;
    std::string machine;  // Empty if it runs on a machine that is no host.
    std::uint16_t port;
    bool is_known;  // The rule says that somebody knows where it runs.
  };
  struct Way {
    const char* name;
    std::string host;
    registry::Origin origin;
    bool is_known = true;
    bool runs_at_announcer = false;
    bool is_elsewhere = false;
    std::map<std::string, std::string> metadata{};
  };

  bool is_drawn(std::uint64_t one_in) { return random_.below(one_in) == 0; }

  void add_machine() {
    Machine machine{.number = machines_.size()};
    machine.is_behind_nat = is_drawn(2);
    machine.is_root = !is_drawn(4);
    machine.name = "node" + std::to_string(machine.number);
    machine.address = "10.0.0." + std::to_string(machine.is_behind_nat ? 99 : machine.number + 1);
    machine.fingerprint = (is_drawn(2) ? "clone" : machine.name) + "/boot-of-" + machine.name;
    machines_.push_back(std::move(machine));
  }

  // Returns the container's fingerprint.
  static std::string start_container(Machine& machine, const std::string& address) {
    const std::string network =
        "/" + machine.name + "-" + std::to_string(++machine.container_count);
    machine.containers.push_back(machine.is_root ? network : "");
    machine.containers.push_back(address);
    return "image" + network;
  }

  // Every machine gives its containers the same addresses.
  Way container_way(Machine& machine) {
    const std::string address =
        (is_drawn(3) ? "fd00::" : "172.17.0.") + std::to_string(machine.container_count + 2);
    const std::string fingerprint = start_container(machine, address);
    switch (random_.below(4)) {
      case 0:
        return {"an agent's container", address, {machine.fingerprint}};
      case 1:
        return {"a sidecar", address, {start_container(machine, "172.19.0.2")}, machine.is_root};
      case 2:
        return {"a container of release 0.5", address, {}, false};
      default:
        return {"a container", address, {fingerprint, true}, machine.is_root};
    }
  }

  Way draw_way(Machine& machine) {
    const std::string outside = "203.0.113.1";
    const std::string neighbor = "10.0.1." + std::to_string(placed_.size() + 1);
    const registry::Origin here{machine.fingerprint};
    switch (random_.below(machine.is_behind_nat ? 8 : 6)) {
      case 0:
        return {"native", machine.address, {machine.fingerprint, true}};
      case 1:
        return {"rootless",
                machine.address,
                {start_container(machine, machine.address), true},
                machine.is_root};
      case 2:
      case 3:
        return container_way(machine);
      case 4:
        return {.name = "a neighbor", .host = neighbor, .origin = here, .is_elsewhere = true};
      case 5:
        if (!machine.is_behind_nat) return {"release 0.5", machine.address, {}};
        return {
            .name = "stated", .host = outside, .origin = here, .metadata = {{"external", "false"}}};
      case 6:
        return {.name = "a program behind NAT",
                .host = outside,
                .origin = here,
                .runs_at_announcer = true};
      default:
        return {"release 0.6 behind NAT", outside, here, false};
    }
  }

  void place(Machine& machine, const Way& way) {
    ++report_.counts[way.name];
    auto port = static_cast<std::uint16_t>(80 + random_.below(2));
    const bool is_on_machine = way.host == machine.address || way.host.starts_with("203.");
    while (is_on_machine && !machine.ports.insert(port).second) ++port;
    const std::string host = way.host.starts_with("fd") ? "[" + way.host + "]" : way.host;
    const Instance instance{.address = host + ":" + std::to_string(port),
                            .metadata = way.metadata,
                            .runs_at_announcer = way.runs_at_announcer};
    placed_.push_back({{.key = registry::instance_key("web", std::to_string(placed_.size())),
                        .value = registry::encode(instance, {1, 1}, way.origin)},
                       way.is_elsewhere ? "" : machine.name,
                       port,
                       way.is_known});
  }

  void add_instance(Machine& machine) { place(machine, draw_way(machine)); }

  void fail(const Machine& machine, const std::string& what, const Placed& instance) {
    report_.violations.push_back(machine.name + " " + what + ":\n" + instance.kv.value);
  }

  void check_admission(const Machine& machine) {
    rollout::NameFinder finder(
        {.machine = rollout::LocatedHost::of(machine.name, {machine.name, machine.address},
                                             machine.fingerprint, {}),
         .containers = machine.containers,
         .ports = machine.ports,
         .resolve = [](const std::string& host) { return std::vector{host}; }});
    for (const Placed& instance : placed_) finder.take(instance.kv);
    const rollout::FoundNames found = std::move(finder).finish();
    const auto has_warned = [&found](const char* text) {
      return std::ranges::any_of(found.warnings, [text](const std::string& warning) {
        return warning.find(text) != std::string::npos;
      });
    };
    std::vector<std::string>& taken = taken_.emplace_back();
    for (const KeyValue& kv : found.instances) taken.push_back(kv.key);
    for (const Placed& instance : placed_) {
      const bool is_taken = std::ranges::count(taken, instance.kv.key) > 0;
      const bool is_explained = std::ranges::any_of(placed_, [&](const Placed& own) {
        return own.machine == machine.name && own.is_known && own.port == instance.port;
      });
      if (instance.machine != machine.name) {
        const bool may_guess = instance.machine.empty() && !is_explained && has_warned("NAT");
        if (is_taken && !may_guess) fail(machine, "takes another machine's instance", instance);
      } else if (!is_taken) {
        ++report_.counts["warned"];
        if (instance.is_known) fail(machine, "misses a known instance", instance);
        if (!has_warned("is not drained")) fail(machine, "does not warn", instance);
      }
    }
    if (has_warned("NAT")) ++report_.counts["assumed NAT"];
    const rollout::Holder holder{.drain_host = machine.name,
                                 .drain_aliases = {machine.name, machine.address},
                                 .fingerprint = machine.fingerprint,
                                 .drain_names = found.machine.shared_names};
    holders_.push_back(rollout::Holder::decode(machine.name, holder.encode(), 1));
  }

  // The drain and the other hosts must agree with the admission. Then the upgrade starts a new
  // container on each machine, and only the machine's own may be drained.
  void check_drain(Machine& machine) {
    const rollout::Holder& holder = holders_.at(machine.number);
    runner::DrainSurvey survey({.host = machine.name},
                               rollout::LocatedHost::of(holder.drain_host, holder.drain_aliases,
                                                        holder.fingerprint, holder.drain_names),
                               runner::DrainSurvey::Wanted::in_service);
    const auto drains = [&](const Placed& instance) {
      const std::size_t before = survey.targets().size();
      survey.add_containers(machine.containers);
      survey.take(instance.kv);
      return survey.targets().size() > before;
    };
    for (const Placed& instance : placed_) {
      const bool is_taken = std::ranges::count(taken_.at(machine.number), instance.kv.key) > 0;
      if (drains(instance) != is_taken) fail(machine, "drains against its admission", instance);
      const auto name = registry::parse_key(instance.kv.key).value();
      const auto location = rollout::Location::of_instance(name, instance.kv);
      if (is_taken && permits_.host_of(location) != machine.name) {
        fail(machine, "has a permit that does not cover its instance", instance);
      }
    }
    survey.end_first_pass(/*has_begun=*/true);
    for (Machine& any : machines_) {
      const Machine before = any;
      place(any, container_way(any));
      const Placed& instance = placed_.back();
      if (drains(instance) != (instance.machine == machine.name && instance.is_known)) {
        fail(machine, "mistakes a new container", instance);
      }
      placed_.pop_back();
      any = before;
    }
  }

  Random random_;
  SimReport report_;
  std::vector<Machine> machines_;
  std::vector<Placed> placed_;
  std::vector<rollout::Holder> holders_;         // by machine
  std::vector<std::vector<std::string>> taken_;  // by machine, the keys of its instances
  rollout::Aliases permits_;
};

SimReport run_site(std::uint64_t seed) {
  return SiteSimulation(seed).run();
}

TEST(LocationSimulation, HoldsOnEverySite) {
  expect_no_violation(2000, run_site,
                      {"rootless", "a container", "a sidecar", "an agent's container", "a neighbor",
                       "a program behind NAT", "assumed NAT", "warned"});
}

TEST(LocationSimulation, FindsEachPlantedBug) {
  expect_bugs_found(1000, run_site,
                    {{PLANTED_BUG(rollout, container_is_stranger), "misses a known instance"},
                     {PLANTED_BUG(rollout, announcer_not_believed), "misses a known instance"},
                     {PLANTED_BUG(rollout, explained_port_counts), "another machine's instance"},
                     {PLANTED_BUG(rollout, shared_address_counts), "another machine's instance"}});
}

}  // namespace
}  // namespace conclave::sim
