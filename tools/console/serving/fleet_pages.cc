
#include <map>
#include <tuple>
#include <utility>

#include "conclave/console/serving/page_json.h"
#include "conclave/registry/entries.h"
#include "conclave/registry/host_override.h"
#include "conclave/rollout/orders/orders.h"

namespace conclave::console {
namespace {

// The limit on a grid's cells. Hosts that are done or up come last, and are omitted first.
constexpr std::size_t kCellsMax = 20'000;

// Builds a grid, grouped by zone and sorted by id. Add the most important cells first.
class Grid {
 public:
  void add(std::string_view zone, std::string_view id, std::string_view state, bool is_marked) {
    if (cells_.size() < kCellsMax) cells_.emplace_back(zone, id, state, is_marked);
  }

  Json json() {
    // Sort so that web-9 comes before web-10.
    std::ranges::sort(cells_, {}, [](const auto& cell) {
      const std::string_view id = std::get<1>(cell);
      return std::tuple(std::get<0>(cell), id.substr(0, id.find_first_of("0123456789")), id.size(),
                        id);
    });
    Json zones = Json::array();
    for (auto cell = cells_.begin(); cell != cells_.end();) {
      const std::string_view zone = std::get<0>(*cell);
      Json cells = Json::array();
      for (; cell != cells_.end() && std::get<0>(*cell) == zone; ++cell) {
        Json& one = cells.emplace_back(Json::array());
        one.emplace_back(page_text(std::get<1>(*cell)));
        one.emplace_back(std::get<2>(*cell));
        if (std::get<3>(*cell)) one.emplace_back(true);
      }
      zones.emplace_back(Json{{"zone", page_text(zone)}})["cells"] = std::move(cells);
    }
    return zones;
  }

 private:
  std::vector<std::tuple<std::string_view, std::string_view, std::string_view, bool>> cells_;
};

Json rollout_host_json(const Model& model, const std::string& name, const RolloutHost& host) {
  return {{"id", page_text(host.id)},
          {"zone", label_text(host.zone)},
          {"state", name_of(host.state)},
          {"held", host.held},
          {"note", label_text(host.note)},
          {"output", page_text(host.output)},
          {"address", label_text(host.address)},
          {"never_asked", host.never_asked},
          {"since_ms", host.since_ms},
          {"deadline_ms", host.deadline_ms},
          {"seen", seen_json(seen_in(model.cache.keys(), {Action::Kind::hold, name, host.id}))}};
}

Json plan_json(const RolloutPlan& plan) {
  Json waves = Json::array();
  for (const std::int64_t size : plan.wave_sizes()) {
    waves.push_back(size == RolloutPlan::kEverybody ? plan.fleet : size);
  }
  const auto kept = [](const RolloutPlan::KeepUp& term) {
    return Json{{"service", label_text(term.service)}, {"instances", term.instances}};
  };
  return {{"waves", std::move(waves)},
          {"limit", plan.limit.of(plan.fleet)},
          {"zone_limit", plan.zone_limit ? plan.zone_limit->of(plan.fleet) : 0},
          {"soak_ms", plan.soak.count()},
          {"failure_budget", plan.failure_budget},
          {"keep_up", first_of(plan.keep_up, kCellsMax, kept)},
          {"recheck", plan.recheck},
          {"listed", plan.hosts.size()},
          {"windows", first_of(plan.windows, kCellsMax, label_text)}};
}

// Returns the state that the page shows. "idle" means that the instance is up with weight 0.
std::string_view state_of(const KnownInstance& known) {
  const bool is_idle = known.instance.status == InstanceStatus::up && !known.gets_requests();
  return is_idle ? "idle" : name_of(known.instance.status);
}

Json instance_json(const Model& model, const KnownInstance& one) {
  const Instance& instance = one.instance;
  const Action drain{Action::Kind::drain, instance.service, instance.id};
  const InstanceOverride decided = one.decided.value_or(InstanceOverride());
  return {{"service", page_text(instance.service)},
          {"id", page_text(instance.id)},
          {"address", label_text(instance.address)},
          {"host", page_text(host_of(instance))},
          {"zone", label_text(instance.zone)},
          {"version", label_text(instance.version)},
          {"state", state_of(one)},
          {"weight", instance.weight},
          {"tags", first_of(instance.tags, kCellsMax, label_text)},
          {"check_failure", label_text(instance.check_failure)},
          {"overridden", one.decided.has_value()},
          // Restoring an instance removes its drain, but keeps a weight that was set separately.
          {"kept_weight", decided.status && decided.weight ? std::to_string(*decided.weight) : ""},
          {"reason", label_text(decided.reason)},
          {"may", may_do(model, drain)},
          {"seen", seen_json(seen_in(model.cache.keys(), drain))}};
}

bool instance_matches(const KnownInstance& one, const std::string& filter) {
  const Instance& instance = one.instance;
  const auto has_it = [&filter](std::string_view text) { return matches(text, filter); };
  return has_it(instance.id) || has_it(instance.address) || has_it(instance.zone) ||
         has_it(instance.version) || has_it(state_of(one)) ||
         std::ranges::any_of(instance.tags, has_it) ||
         std::ranges::any_of(instance.metadata, [&](const auto& at) { return has_it(at.second); });
}

}  // namespace

Json rollout_summary(const RolloutRecord& rollout) {
  const RolloutState& state = rollout.state;
  const auto obstacle = [](const RolloutRefusal& one) {
    return Json{{"reason", name_of(one.reason)}, {"text", label_text(one.text)}};
  };
  const std::int64_t overdue = rollout.overdue();
  return {{"version", label_text(state.plan.version)},
          {"outcome", name_of(state.outcome)},
          {"paused", state.paused},
          {"fleet", state.plan.fleet},
          {"wave", state.wave},
          {"counts",
           {{"done", state.done},
            {"skipped", state.skipped},
            {"failed", state.failed},
            {"overdue", overdue},
            {"running", state.running - overdue},
            {"waiting", state.waiting}}},
          {"obstacles", first_of(state.obstacles, kCellsMax, obstacle)}};
}

Json rollout_page(const Model& model, const PageQuery& query) {
  const auto* found = model.cache.state().find<RolloutRecord>(Section::rollouts, query.name);
  if (found == nullptr) return nullptr;
  const RolloutRecord& rollout = *found;
  const RolloutState& state = rollout.state;
  const auto seen = [&](Action::Kind kind) {
    return seen_json(seen_in(model.cache.keys(), {kind, query.name}));
  };
  Json out = rollout_summary(rollout);
  out.update({{"name", page_text(query.name)},
              {"may", may_do(model, {Action::Kind::pause, query.name})},
              {"may_retire", may_do(model, {Action::Kind::retire, query.name})},
              {"seen_plan", seen(Action::Kind::pause)},
              {"seen", seen(Action::Kind::resume)},
              {"findings", findings_json(model, Section::rollouts, query.name)},
              {"plan", plan_json(state.plan)},
              {"failures", state.failures},
              {"started_ms", state.started_ms},
              {"estimated_end_ms", state.estimated_end_ms},
              {"window_closes", label_text(rollout.window_closes)},
              {"next_window", label_text(rollout.next_window)},
              {"next_window_ms", rollout.next_window_ms}});
  std::size_t success_count = 0;
  Json& successes = out["successes"] = Json::array();
  for (const auto& [host, ended_ms] : state.successes) {
    if (!matches(host, query.filter) || ++success_count > query.limit) continue;
    successes.push_back({{"host", label_text(host)}, {"ended_ms", ended_ms}});
  }
  out["success_count"] = success_count;
  Grid grid;
  std::vector<const RolloutHost*> listed;
  for (const RolloutHost& host : state.hosts) {
    grid.add(host.zone, host.id, name_of(host.state), host.held);
    const bool passes = matches(host.id, query.filter) || matches(host.zone, query.filter) ||
                        matches(name_of(host.state), query.filter) ||
                        matches(host.address, query.filter) ||
                        (host.never_asked && matches("never asked", query.filter));
    if (query.chosen.empty() ? passes : host.id == query.chosen) listed.push_back(&host);
  }
  std::ranges::stable_partition(listed, [](const RolloutHost* host) {
    return host->state == RolloutHost::State::overdue || host->state == RolloutHost::State::failed;
  });
  // As in the CLI, also accept a host's alias, or a host that only earlier versions have seen.
  RolloutHost named;
  if (CachedStore store(model.cache.keys()); listed.empty() && !query.filter.empty()) {
    named.id = rollout::find_host_of(store, query.name, query.filter).value_or("");
    const auto host = std::ranges::find(state.hosts, named.id, &RolloutHost::id);
    if (!named.id.empty()) listed.push_back(host == state.hosts.end() ? &named : &*host);
  }
  out["total"] = listed.size();
  out["hosts"] = first_of(listed, query.limit, [&](const RolloutHost* host) {
    return rollout_host_json(model, query.name, *host);
  });
  out["zones"] = grid.json();
  return out;
}

Json service_summary(const ServiceRecord& service) {
  std::map<std::string_view, int> counts;
  std::map<std::string_view, int> zones;
  for (const InstancePointer& one : service.view->instances()) {
    ++counts[state_of(*one)];
    if (!one->instance.zone.empty()) ++zones[one->instance.zone];
  }
  Json out = {{"count", service.view->instances().size()},
              {"zone_count", zones.size()},
              {"counts", Json::object()}};
  for (const auto& [state, count] : counts) out["counts"][std::string(state)] = count;
  return out;
}

Json absent_instances(const Model& model, const PageQuery& query) {
  const KeyCache& cached = model.cache.keys();
  const bool is_of_host = query.page == PageQuery::Page::host;
  const std::string prefix = is_of_host || query.name.empty()
                                 ? registry::registry_prefix()
                                 : registry::service_prefix(query.name);
  Json out = {{"total", 0}, {"items", Json::array()}};
  for (const KeyValue& kv : cached.below(prefix)) {
    const auto name = registry::parse_key(kv.key);
    if (!name || name->kind != registry::EntryName::Kind::override_) continue;
    if (cached.values.contains(registry::instance_key(name->service, name->id))) continue;
    const auto decided = registry::decode_override(kv);
    const std::string host = registry::host_mark_of(kv).host;
    if (!decided || (is_of_host && host != query.name)) continue;
    if (!matches(name->service, query.filter) && !matches(name->id, query.filter)) continue;
    out["total"] = out["total"].get<std::size_t>() + 1;
    if (out["items"].size() == query.limit) continue;
    const Instance instance =
        registry::overridden({.service = name->service, .id = name->id}, *decided);
    out["items"].push_back(instance_json(model, {instance, *decided}));
    out["items"].back()["host"] = page_text(host);
  }
  return out;
}

Json service_page(const Model& model, const PageQuery& query) {
  Json absent = absent_instances(model, query);
  const auto* found = model.cache.state().find<ServiceRecord>(Section::services, query.name);
  if (found == nullptr && absent["total"] == 0) return nullptr;
  const ServiceRecord service = found == nullptr ? ServiceRecord() : *found;
  std::vector<const KnownInstance*> all;
  all.reserve(service.view->instances().size());
  for (const InstancePointer& one : service.view->instances()) all.push_back(one.get());
  std::ranges::stable_partition(all,
                                [](const KnownInstance* one) { return !one->gets_requests(); });
  Grid grid;
  for (const KnownInstance* one : all) {
    grid.add(one->instance.zone, one->instance.id, state_of(*one), one->decided.has_value());
  }
  std::erase_if(all, [&query](const KnownInstance* one) {
    return query.chosen.empty() ? !instance_matches(*one, query.filter)
                                : one->instance.id != query.chosen;
  });
  Json out = service_summary(service);
  out["absent"] = std::move(absent);
  out["name"] = page_text(query.name);
  out["findings"] = findings_json(model, Section::services, query.name);
  out["total"] = all.size();
  out["instances"] = first_of(all, query.limit,
                              [&](const KnownInstance* one) { return instance_json(model, *one); });
  out["zones"] = grid.json();
  return out;
}

Json host_page(const Model& model, const PageQuery& query) {
  const KeyCache& cached = model.cache.keys();
  CachedStore store(cached);
  const Result<HostTarget> target = find_target(store, query.name);
  const auto all = instances_on(model.cache.state(), target.value_or(HostTarget()));
  const bool is_drained = std::ranges::any_of(all, [&](const InstancePointer& one) {
    const std::string key = registry::override_key(one->instance.service, one->instance.id);
    return !registry::host_mark_of(cached.entry(key)).host.empty();
  });
  Json out = {{"name", page_text(query.name)},
              {"error", target ? "" : label_text(target.error().message)},
              {"may", may_do(model, {Action::Kind::drain_host, query.name})},
              {"seen", seen_json(seen_of_host(cached, all))},
              {"drained", is_drained},
              {"absent", absent_instances(model, query)},
              {"total", all.size()}};
  out["instances"] = first_of(
      all, query.limit, [&](const InstancePointer& one) { return instance_json(model, *one); });
  return out;
}

}  // namespace conclave::console
