#include "conclave/registry/directory_view.h"

#include <algorithm>
#include <iterator>
#include <set>
#include <utility>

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

DirectoryView::DirectoryView(std::int64_t revision, Services services,
                             std::vector<std::string> unreadable)
    : revision_(revision), services_(std::move(services)), unreadable_(std::move(unreadable)) {}

std::shared_ptr<const ServiceView> DirectoryView::service(std::string_view name) const {
  static const auto none = std::make_shared<const ServiceView>();
  const auto found = services_.find(name);
  return found == services_.end() ? none : found->second;
}

std::vector<InstanceChange> changes(const DirectoryView& before, const DirectoryView& after) {
  std::set<std::string_view> names;
  for (const auto* view : {&before, &after}) {
    for (const auto& [name, service] : view->services()) {
      if (before.service(name) != after.service(name)) names.insert(name);
    }
  }
  std::vector<InstanceChange> found;
  for (const std::string_view name : names) {
    add_changes(*before.service(name), *after.service(name), found);
  }
  return found;
}

}  // namespace conclave
