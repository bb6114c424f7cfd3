#include "conclave/console/reading/left_drains.h"

#include <cstdint>

#include "conclave/registry/entries.h"
#include "conclave/rollout/draining/drains.h"

namespace conclave::console {
namespace {

// The first of some drained instances, and their number.
struct DrainedInstances {
  std::string id{};
  rollout::Drain drain{};
  std::int64_t count = 0;

  void add(const std::string& instance, const rollout::Drain& its_drain) {
    if (count++ > 0) return;
    id = instance;
    drain = its_drain;
  }
};

void add_left_drains(std::vector<std::pair<std::string, summary::Finding>>& found,
                     const KeyCache& keys, const std::string& name, const ServiceView& service) {
  DrainedInstances left;
  DrainedInstances unknown;
  for (const InstancePointer& one : service.instances()) {
    if (!one->decided || one->gets_requests()) continue;
    const std::string& id = one->instance.id;
    const auto drains = rollout::drains_in(keys.entry(registry::override_key(name, id)));
    for (const rollout::Drain& drain : drains) {
      const std::string permit = drain.permit_key();
      if (drain.is_attended(keys.entry(permit))) continue;
      (keys.visibility.shows(permit) ? left : unknown).add(id, drain);
      break;
    }
  }
  if (left.count > 0) {
    found.emplace_back(
        name, summary::Finding{true, "left_drained",
                               "lacks an instance: " +
                                   summary::first_and_more(left.id, left.count, "was", "were") +
                                   " left drained by the rollout " + left.drain.rollout +
                                   "; let the host run again, or use conclave "
                                   "override --host " +
                                   left.drain.host + " --clear"});
  }
  if (unknown.count > 0) {
    const std::string root = rollout::Keys(unknown.drain.rollout).root;
    found.emplace_back(name, summary::Finding{false, "unknown",
                                              "has " + unknown.id +
                                                  " drained by a rollout; whether that is still "
                                                  "at work is unknown, because " +
                                                  keys.visibility.why_hidden(root)});
  }
}

}  // namespace

std::vector<std::pair<std::string, summary::Finding>> find_left_drains(const KeyCache& keys,
                                                                       const Items& services) {
  std::vector<std::pair<std::string, summary::Finding>> found;
  for (const auto& [name, item] : services) {
    const ServiceView& service = *item.as<ServiceRecord>().view;
    if (service.available().size() < service.instances().size()) {
      add_left_drains(found, keys, name, service);
    }
  }
  return found;
}

}  // namespace conclave::console
