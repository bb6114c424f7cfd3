#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "conclave/base/text/format.h"
#include "conclave/base/text/key_namespace.h"
#include "conclave/registry/directory_view.h"
#include "conclave/registry/entries.h"
#include "conclave/registry/presence.h"
#include "conclave/session/summary.h"

namespace conclave {

struct ServiceRecord {
  std::shared_ptr<const ServiceView> view = std::make_shared<const ServiceView>();
  std::int64_t vacant_since_ms = 0;
  bool is_retired = false;  // The service's last instance was drained before it left.
  std::vector<registry::LostInstance> lost{};
};

// Returns a warning if the service has instances with both Consul's default weight (1) and ours
// (100), and "" otherwise. The caller prints the service's name before the warning.
inline std::string mixed_weights_text(const ServiceView& service) {
  const auto available = service.available();
  const auto light = std::ranges::find_if(available, [](const InstancePointer& one) {
    const Instance& instance = one->instance;
    return instance.weight == 1 && !one->decided && instance.metadata.contains("consul.id") &&
           !instance.metadata.contains("consul.warning");
  });
  const auto has_default = [](const InstancePointer& one) { return one->instance.weight == 100; };
  if (light == available.end() || std::ranges::none_of(available, has_default)) return {};
  return "mixes Consul's default weight of 1 with the weight 100, so " + (*light)->instance.id +
         " gets almost no requests; register it with Weights.Passing 100";
}

inline void add_lost(summary::Summary& out, const std::vector<registry::LostInstance>& lost) {
  if (lost.empty()) return;
  constexpr std::size_t kNamedMax = 5;
  std::string text = "has lost ";
  for (std::size_t i = 0; i < std::min(lost.size(), kNamedMax); ++i)
    text += formatted("{}{} on {}", i == 0 ? "" : ", ", lost[i].instance.id, lost[i].host);
  if (lost.size() > kNamedMax) text += formatted(" and {} more", lost.size() - kNamedMax);
  const Instance& first = lost.front().instance;
  out.line.emplace_back(summary::Count{std::ssize(lost), "lost"});
  out.problem("lost", text + "; to forget an instance: " +
                          advised_command("override", {first.service, first.id}, {{"--clear"}}));
  for (const registry::LostInstance& one : lost) {
    out.findings.back().subjects.push_back(one.instance.id);
    ++out.findings.back().extent[one.host];
  }
}

inline summary::Summary summarize(ServiceRecord service) {
  const auto instances = service.view->instances();
  const std::int64_t all = std::ssize(instances);
  const std::int64_t available = std::ssize(service.view->available());
  const std::string of_all = " of " + std::to_string(all);
  summary::Summary out{
      .line = {all == 0 ? "no instance" : std::to_string(available) + of_all + " up"},
      .fields = {{"instances", all}, {"available", available}},
      .gauges = {available, std::ssize(service.lost)}};
  const auto is_down = [](const InstancePointer& one) {
    return one->instance.status == InstanceStatus::down;
  };
  const auto has_reason = [](const InstancePointer& one) {
    return !one->instance.check_failure.empty();
  };
  const auto failing =
      available < all ? std::ranges::find_if(instances, has_reason) : instances.end();
  const std::string why = failing == instances.end() ? ""
                                                     : "; " + (*failing)->instance.id + ": " +
                                                           (*failing)->instance.check_failure;
  if (service.is_retired) {
    out.notice("no_instance", "has no instance any more");
  } else if (available == 0) {
    out.problem("no_instance",
                all == 0 ? "has no instance" : "has no instance that gets requests" + why,
                service.vacant_since_ms);
    // Record each cause, so that a silenced alert fires again when a new cause appears. The empty
    // string is a placeholder: without any cause, the finding's `subjects` would be used instead.
    out.add_origin("");
    if (all == 0) out.add_origin("the absence of all instances");
    for (const InstancePointer& one : instances) {
      if (is_down(one) && !(one->decided && one->decided->status)) out.add_origin(one->instance.id);
    }
  } else if (const auto down = available < all ? std::ranges::count_if(instances, is_down) : 0) {
    out.notice("down", std::to_string(down) + of_all +
                           (down == 1 ? " instances is down" : " instances are down") + why);
  } else if (!why.empty()) {
    out.notice("starting", "has an instance that is not up yet" + why);
  }
  add_lost(out, service.lost);
  if (const std::string mixed = mixed_weights_text(*service.view); !mixed.empty())
    out.notice("weights", mixed);
  out.state = std::move(service);
  return out;
}

inline constexpr summary::Gauge kServiceGauges[] = {
    {"conclave_service_available_instances", "Instances that get requests."},
    {"conclave_service_lost_instances", "Instances that have vanished without draining."}};

inline constexpr summary::Recipe kServiceRecipe{
    .plural = "services",
    .root = roots::kServices,
    .prefixes_of =
        [](std::string_view name) { return std::vector{registry::service_prefix(name)}; },
    .gauges = kServiceGauges};

}  // namespace conclave
