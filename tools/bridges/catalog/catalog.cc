#include "conclave/catalog/catalog.h"

#include <algorithm>
#include <set>
#include <string_view>

namespace conclave::catalog {
namespace {

constexpr std::size_t kKeptBodiesMax = 8;

bool is_selected(const KnownInstance& known, const Query& query) {
  return (query.state == State::any || query.state == state_of(known)) &&
         query.selector.matches(known.instance);
}

bool is_narrowed(const Query& query) {
  return query.state != State::any || query.selector != InstanceSelector{};
}

// Appends a JSON element that begins with a comma. The first element's comma is omitted.
void append_element(http::Body& body, std::string_view after_comma) {
  body.append(after_comma.substr(body.size() == 1 ? 1 : 0));
}

}  // namespace

std::vector<std::string> Catalog::show(std::shared_ptr<const DirectoryView> view) {
  const std::vector<std::string> names = changed_services(*view_, *view);
  view_ = std::move(view);
  const auto by_revision = 2 * static_cast<std::uint64_t>(view_->revision());
  const std::uint64_t index = has_view() ? std::max(by_revision, index_ + 1) : by_revision + 1;
  if (!has_view()) index_ = instances_index_ = removal_index_ = index;
  std::vector<std::string> changed;
  for (const std::string& name : names) {
    if (show_service(name, index)) changed.push_back(name);
  }
  index_ = changed.empty() ? std::max(index_, by_revision) : index;
  if (!changed.empty()) {
    instances_index_ = index;
    bodies_.clear();
  }
  return changed;
}

bool Catalog::show_service(const std::string& name, std::uint64_t index) {
  const std::shared_ptr<const ServiceView> shown = view_->service(name);
  Service& service = services_[name];
  Rows rows;
  rows.reserve(shown->instances().size());
  auto old = service.rows->begin();
  for (const InstancePointer& known : shown->instances()) {
    while (old != service.rows->end() && (*old)->known != known &&
           (*old)->known->instance.id < known->instance.id) {
      ++old;
    }
    // An instance does not count as changed if it only registered again or went missing.
    const bool is_same = old != service.rows->end() &&
                         ((*old)->known == known || ((*old)->known->instance == known->instance &&
                                                     (*old)->known->decided == known->decided));
    rows.push_back(is_same ? *old : std::make_shared<Row>(Row{known, index}));
  }
  const bool differs = rows != *service.rows;
  if (differs) {
    auto entry = entry_of(name, rows, {});
    if (rows.empty()) removal_index_ = index;
    service = {std::make_shared<const Rows>(std::move(rows)), std::move(entry), index};
  }
  if (service.rows->empty()) services_.erase(name);
  return differs;
}

std::uint64_t Catalog::index_of(const Query& query) const {
  if (query.service) {
    const auto found = services_.find(*query.service);
    return found == services_.end() ? removal_index_ : found->second.index;
  }
  // As in Consul, the list of services gets a new index even if no name changed. Old versions of
  // APISIX watch only that list, and would otherwise miss added or removed instances.
  return query.lists_instances() || query.lists_nodes() || query.route == Route::services
             ? instances_index_
             : 1;
}

bool Catalog::is_current(const Query& query) const {
  // A client's index above ours comes from another store, so respond at once. The exception is the
  // next odd index, which a restarted bridge uses. A client that alternates between bridges would
  // otherwise spin.
  return index_of(query) <= query.index && query.index <= (index_ | 1U);
}

http::Response Catalog::answer(const Query& query) {
  http::Response response = query.route == Route::keys
                                ? http::text_response(404, "conclave catalog serves no keys")
                                : http::json_response(200, body_of(query));
  return std::move(response).with_header("X-Consul-Index", std::to_string(index_of(query)));
}

std::shared_ptr<const http::Body> Catalog::body_of(const Query& query) {
  if (query.lists_nodes()) {
    std::vector<InstancePointer> selected;
    for (const auto& [name, service] : services_) {
      for (const std::shared_ptr<Row>& row : *service.rows) {
        if (is_selected(*row->known, query)) selected.push_back(row->known);
      }
    }
    return http::Body::of(nodes_answer(query, selected, options_));
  }
  const bool is_list = query.lists_instances();
  if (!is_list && query.route != Route::services) {
    return http::Body::of(fixed_response(query.route, options_));
  }
  const auto one = query.service ? services_.find(*query.service) : services_.end();
  if (query.service && one == services_.end()) return http::Body::of("[]");
  Bodies& kept = query.service ? one->second.bodies : bodies_;
  for (const auto& [asked, body] : kept) {
    if (asked.route == query.route && asked.state == query.state &&
        asked.selector == query.selector) {
      return body;
    }
  }
  auto body = std::make_shared<http::Body>();
  body->append(is_list ? "[" : "{");
  if (query.service) {
    append_instances(one->second, query, *body);
  } else {
    for (const auto& [name, service] : services_) {
      if (is_list) {
        append_instances(service, query, *body);
      } else if (auto entry =
                     is_narrowed(query) ? entry_of(name, *service.rows, query) : service.entry) {
        append_element(*body, *entry);
        body->keep(std::move(entry));
      }
    }
  }
  body->append(is_list ? "]" : "}");
  if (kept.size() == kKeptBodiesMax) kept.erase(kept.begin());
  kept.emplace_back(query, body);
  return body;
}

void Catalog::append_instances(const Service& service, const Query& query, http::Body& body) const {
  body.keep(service.rows);
  const bool takes_all = !is_narrowed(query);
  for (const std::shared_ptr<Row>& row : *service.rows) {
    if (!takes_all && !is_selected(*row->known, query)) continue;
    std::string& entry = row->entries.at(static_cast<std::size_t>(query.route));
    if (entry.empty()) {
      entry = "," + instance_entry(query.route, *row->known, row->index, options_);
      entry.shrink_to_fit();
    }
    append_element(body, entry);
  }
}

std::shared_ptr<const std::string> Catalog::entry_of(const std::string& name, const Rows& rows,
                                                     const Query& query) {
  const bool takes_all = !is_narrowed(query);
  std::set<std::string_view> tags;
  bool has_any = false;
  for (const std::shared_ptr<Row>& row : rows) {
    if (!takes_all && !is_selected(*row->known, query)) continue;
    has_any = true;
    tags.insert(row->known->instance.tags.begin(), row->known->instance.tags.end());
  }
  return has_any ? std::make_shared<const std::string>("," + service_entry(name, tags)) : nullptr;
}

}  // namespace conclave::catalog
