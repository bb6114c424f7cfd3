#include "conclave/render/render_text.h"

#include <algorithm>

#include "conclave/base/text/format.h"
#include "conclave/base/text/url.h"

namespace conclave::render {
namespace {

// Empty for an IP address. This runs for each instance at each change, so it parses nothing: a
// directory shows only valid addresses.
std::string host_name_of(const InstancePointer& known) {
  const std::string& address = known->instance.address;
  const auto is_numeric = [](char c) { return (c >= '0' && c <= ':') || c == '.'; };
  const std::string_view host = std::string_view(address).substr(0, address.rfind(':'));
  // Resolvers take "10.0.0.7." for a name.
  const bool is_number = std::ranges::all_of(host, is_numeric) && !host.ends_with('.');
  return is_number || host.starts_with('[') ? std::string() : std::string(host);
}

std::shared_ptr<const DirectoryView> with_services(const DirectoryView& view,
                                                   DirectoryView::Services services) {
  const auto unreadable = view.unreadable();
  return std::make_shared<const DirectoryView>(
      view.revision(), std::move(services),
      std::vector<std::string>(unreadable.begin(), unreadable.end()));
}

}  // namespace

std::set<std::string> named_hosts(const RenderInput& input) {
  std::set<std::string> hosts;
  for (const auto& [name, service] : input.view->services()) {
    const bool wanted = input.services.empty() || std::ranges::contains(input.services, name);
    if (!wanted) continue;
    for (const InstancePointer& known : service->instances()) {
      if (std::string host = host_name_of(known); !host.empty()) hosts.insert(std::move(host));
    }
  }
  std::erase_if(hosts, is_bindable_host);
  return hosts;
}

AdjustedView without_hosts(const std::shared_ptr<const DirectoryView>& view,
                           const std::set<std::string>& hosts) {
  if (hosts.empty()) return {view};
  AdjustedView out;
  DirectoryView::Services services = view->services();
  for (auto& [name, service] : services) {
    std::vector<InstancePointer> rest;
    for (const InstancePointer& known : service->instances()) {
      const std::string host = host_name_of(known);
      if (!hosts.contains(host)) {
        rest.push_back(known);
        continue;
      }
      std::string& note = out.notes.emplace_back(name + "/" + known->instance.id);
      note.append(" is left out: ").append(host).append(" has no address");
    }
    if (rest.size() == service->instances().size()) continue;
    service = std::make_shared<const ServiceView>(std::move(rest));
  }
  std::ranges::sort(out.notes);
  out.view = with_services(*view, std::move(services));
  return out;
}

AdjustedView LastInstances::add_to(const std::shared_ptr<const DirectoryView>& view) const {
  if (last_.empty()) return {view};
  AdjustedView out;
  DirectoryView::Services services = view->services();
  for (const auto& [name, last] : last_) {
    const auto present = view->service(name);
    const std::int64_t count = std::ssize(present->available());
    if (count >= min_) continue;
    std::map<std::string, InstancePointer> all;
    for (const InstancePointer& known : present->instances()) all[known->instance.id] = known;
    for (const InstancePointer& known : last->available()) {
      InstancePointer& shown = all[known->instance.id];
      if (!shown || !shown->gets_requests()) shown = known;
    }
    std::vector<InstancePointer> instances;
    instances.reserve(all.size());
    for (const auto& [id, known] : all) instances.push_back(known);
    services[name] = std::make_shared<const ServiceView>(std::move(instances));
    out.notes.push_back(formatted(
        "{} keeps its last instances: only {} get requests, and --min is {}", name, count, min_));
  }
  std::ranges::sort(out.notes);
  out.view = view;
  if (!out.notes.empty()) out.view = with_services(*view, std::move(services));
  return out;
}

void LastInstances::written(const DirectoryView& view) {
  if (min_ == 0) return;
  for (const auto& [name, service] : view.services()) {
    if (std::ssize(service->available()) >= min_) last_[name] = service;
  }
}

std::set<std::string> LastInstances::named_hosts(const std::vector<std::string>& services) const {
  const auto view = std::make_shared<const DirectoryView>(0, last_, std::vector<std::string>());
  return render::named_hosts({.services = services, .view = view});
}

}  // namespace conclave::render
