#include "tests/sim/rollout/frail_fleet.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "conclave/base/text/format.h"
#include "conclave/registry/entries.h"

namespace conclave::sim {
namespace {

// After this time, each waiting host has acted on a repair.
constexpr Duration kRepairIsKnown = std::chrono::seconds(10);

}  // namespace

FrailFleet::FrailFleet(Simulation& simulation, RolloutChecker& checker,
                       std::vector<std::string> hosts)
    : simulation_(simulation),
      checker_(checker),
      hosts_(std::move(hosts)),
      candidates_(hosts_.begin(), hosts_.begin() + 3),
      is_database_(simulation.world.chance(2, 3)),
      leader_(simulation.any_of(candidates_)),
      sound_host_(simulation.any_of(hosts_)) {
  World& world = simulation.world;
  if (world.chance(1, 2)) {
    for (const std::string& id : hosts_) {
      if (id != sound_host_ && world.chance(7, 8)) failing_.insert(id);
    }
  }
  for (const std::string& id : hosts_) {
    if (failing_.contains(id)) set_status(id, "down");
    // One failing host asks in time and knows the rule, or only an operator could help.
    if (!failing_.empty() && id == *failing_.begin()) continue;
    if (world.chance(1, 5)) of_last_release_.insert(id);
    if (late_host_.empty() && world.chance(1, 8)) late_host_ = id;
  }
  checker.repairs_service = [this](const std::string& id) {
    const bool was_short = failing_.size() + 1 == hosts_.size() ||
                           simulation_.world.now() < second_up_at_ + kRepairIsKnown;
    if (!failing_.contains(id) || !was_short) return false;
    simulation_.count("repairs ahead of the canary");
    return true;
  };
  auto& observer = simulation.server.on_change;
  observer = [this, checker = observer](const std::vector<Event>& events) {
    checker(events);
    on_change(events);
  };
}

void FrailFleet::set_status(const std::string& id, const std::string& status) {
  const std::string key = registry::instance_key(kRolloutService, id);
  const std::string& value = simulation_.server.store().find(key)->value;
  simulation_.apply(Put{key, value.substr(0, value.find("status=")) + "status=" + status + "\n"});
}

bool FrailFleet::is_done(const std::string& id) const {
  return checker_.state_of(id) == RolloutHost::State::done;
}

void FrailFleet::add_to(const RolloutRequest& request, rollout::GroupSurvey& survey) const {
  const bool knows_rules = !of_last_release_.contains(request.id);
  std::vector<KeyValue> entries;
  for (const auto& [key, kv] : simulation_.server.store().keys()) {
    if (key.starts_with(registry::service_prefix(kRolloutService))) entries.push_back(kv);
  }
  for (rollout::ServiceGroup& service : rollout::service_groups(entries, survey.machine)) {
    if (!knows_rules) service.idle_ids.clear();
    if (knows_rules || !service.fails_here) survey.services.push_back(std::move(service));
  }
  if (!std::ranges::contains(candidates_, request.id)) return;
  rollout::Group election{.election = "db", .has_positions = is_database_};
  for (const std::string& id : candidates_) {
    election.members.push_back({.name = id,
                                .is_own = id == request.id,
                                .is_healthy = true,
                                .leads = knows_rules && id == leader_});
  }
  survey.groups.push_back(std::move(election));
}

void FrailFleet::on_change(const std::vector<Event>& events) {
  const std::string& permits = checker_.keys().holders;
  for (const Event& event : events) {
    if (!event.kv.key.starts_with(permits)) continue;
    const std::string id = rollout::Keys::id_in(permits, event.kv.key);
    if (event.type == Event::Type::put && event.kv.version == 1) {
      if (!of_last_release_.contains(id)) check_admission(id);
      if (id == leader_) hand_over();
    } else if (failing_.contains(id) && is_done(id)) {
      simulation_.world.after(std::chrono::milliseconds(1), [this, id] {
        repaired_at_ = simulation_.world.now();
        if (failing_.size() + 1 == hosts_.size()) second_up_at_ = repaired_at_;
        failing_.erase(id);
        set_status(id, "up");
      });
    }
  }
}

void FrailFleet::check_admission(const std::string& id) {
  const RolloutChecker::State& known = checker_.known();
  const auto serves = [&](const std::string& other) {
    return !failing_.contains(other) && !known.holders.contains(other);
  };
  if (!failing_.contains(id) && std::ranges::none_of(hosts_, serves))
    simulation_.fail(id + " takes the last healthy instance");
  // In each of these cases, a follower may be unable to start.
  const RolloutPlan& plan = known.plan.value().terms;
  if (id != leader_ || plan.zone_limit || std::ranges::contains(plan.canaries, id) ||
      !failing_.empty() || simulation_.world.now() < repaired_at_ + kRepairIsKnown) {
    return;
  }
  simulation_.count("a leader was admitted");
  for (const std::string& other : candidates_) {
    if (other == late_host_ && !is_done(other)) simulation_.count("did not wait for a late host");
    if (other != late_host_ && !is_done(other) && !known.holders.contains(other))
      simulation_.fail(formatted("the leader {} goes before {}, which is waiting", id, other));
  }
}

void FrailFleet::hand_over() {
  const auto merit = [this](const std::string& id) {
    return std::pair(!checker_.known().holders.contains(id), is_done(id));
  };
  leader_ = std::ranges::max(candidates_, {}, merit);
}

}  // namespace conclave::sim
