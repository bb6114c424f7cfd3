#include "conclave/registry/directory_view.h"

#include <algorithm>
#include <iterator>
#include <mutex>
#include <utility>

#include "conclave/registry/entries.h"
#include "conclave/registry/following/service_trie.h"

namespace conclave {
namespace {

std::string_view id_of(const InstancePointer& known) {
  return known->instance.id;
}

std::string_view zone_of(const InstancePointer& known) {
  return known->instance.zone;
}

void add_changes(const ServiceView& before, const ServiceView& after,
                 std::vector<InstanceChange>& changes) {
  auto old = before.instances().begin();
  auto present = after.instances().begin();
  while (old != before.instances().end() || present != after.instances().end()) {
    const bool gone = present == after.instances().end() ||
                      (old != before.instances().end() && id_of(*old) < id_of(*present));
    const bool came = old == before.instances().end() ||
                      (present != after.instances().end() && id_of(*present) < id_of(*old));
    if (gone) {
      changes.push_back({*old++, nullptr});
    } else if (came) {
      changes.push_back({nullptr, *present++});
    } else {
      if (*old != *present && **old != **present) changes.push_back({*old, *present});
      ++old;
      ++present;
    }
  }
}

}  // namespace

std::vector<Compare> KnownInstance::still_registered() const {
  return registry::still_registered(instance, incarnation);
}

ServiceView::ServiceView(std::vector<InstancePointer> instances)
    : instances_(std::move(instances)) {
  const auto gets_requests = [](const InstancePointer& known) { return known->gets_requests(); };
  if (!std::ranges::all_of(instances_, gets_requests)) {
    std::ranges::copy_if(instances_, std::back_inserter(available_.emplace()), gets_requests);
  }
  const auto all = available();
  const auto in_first_zone = [&](const InstancePointer& known) {
    return zone_of(known) == zone_of(all.front());
  };
  if (std::ranges::all_of(all, in_first_zone)) return;
  for (const InstancePointer& known : all) zones_[known->instance.zone].push_back(known);
}

std::span<const InstancePointer> ServiceView::available_in(std::string_view zone) const {
  const auto all = available();
  if (zones_.empty() && !all.empty() && zone_of(all.front()) == zone) return all;
  const auto found = zones_.find(zone);
  if (found == zones_.end()) return {};
  return found->second;
}

InstancePointer ServiceView::find(std::string_view id) const {
  const auto found = std::ranges::lower_bound(instances_, id, {}, id_of);
  return found != instances_.end() && id_of(*found) == id ? *found : nullptr;
}

ServiceView ServiceView::select(const InstanceSelector& selector) const {
  std::vector<InstancePointer> matching;
  std::ranges::copy_if(instances_, std::back_inserter(matching), [&](const InstancePointer& known) {
    return selector.matches(known->instance);
  });
  return ServiceView(std::move(matching));
}

struct DirectoryView::Listed {
  std::once_flag once;
  Services services;
};

DirectoryView::DirectoryView(std::int64_t revision, Parts parts)
    : revision_(revision),
      trie_(std::move(parts.trie)),
      listed_(std::make_shared<Listed>()),
      unreadable_(std::move(parts.unreadable)) {}

DirectoryView::DirectoryView(std::int64_t revision, Services services,
                             std::vector<std::string> unreadable)
    : revision_(revision),
      listed_(std::make_shared<Listed>()),
      unreadable_(std::make_shared<const std::vector<std::string>>(std::move(unreadable))) {
  for (const auto& [name, one] : services) trie_ = registry::with_service(trie_, name, one);
  std::call_once(listed_->once, [&] { listed_->services = std::move(services); });
}

std::shared_ptr<const ServiceView> DirectoryView::service(std::string_view name) const {
  static const auto none = std::make_shared<const ServiceView>();
  std::shared_ptr<const ServiceView> found = registry::find_service(trie_, name);
  if (!found) return none;
  return found;
}

const DirectoryView::Services& DirectoryView::services() const {
  std::call_once(listed_->once, [this] {
    for (const std::string& name : registry::differing_services(nullptr, trie_)) {
      listed_->services.emplace(name, service(name));
    }
  });
  return listed_->services;
}

std::vector<std::string> changed_services(const DirectoryView& before, const DirectoryView& after) {
  return registry::differing_services(before.trie_, after.trie_);
}

std::vector<InstanceChange> changes(const DirectoryView& before, const DirectoryView& after) {
  std::vector<InstanceChange> found;
  for (const std::string& name : changed_services(before, after)) {
    add_changes(*before.service(name), *after.service(name), found);
  }
  return found;
}

}  // namespace conclave
