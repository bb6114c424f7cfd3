#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/catalog/query.h"
#include "conclave/registry/directory_view.h"

namespace conclave::catalog {

// Generates the JSON of Consul's API and of Prometheus's http_sd. Bytes that are not UTF-8 become
// U+FFFD.
//
// Each instance appears as a service on a node that is named after its host. It has one check,
// which is "passing" if the instance should get requests and otherwise "critical", because gateways
// keep sending requests on "warning". An instance that was registered through an agent can also
// have the status "warning", and a second check for maintenance.

struct CatalogOptions {
  std::string datacenter = "dc1";
  // If true, each instance's weight is added as a tag, because Traefik ignores Consul's weights.
  bool traefik_weights = false;
};

// Returns the status of the instance's check. An instance with an invalid host is reported as
// critical, because Traefik would otherwise drop the whole service.
State state_of(const KnownInstance& known);

// Returns the instance's JSON for `route`. `index` is the index at which the instance last changed.
std::string instance_entry(Route route, const KnownInstance& known, std::uint64_t index,
                           const CatalogOptions& options);
// Returns one member of the JSON object at /v1/catalog/services, such as "web":["a","b"].
std::string service_entry(std::string_view name, const std::set<std::string_view>& tags);
// Returns the response body for Route::nodes or Route::node, given all selected instances.
std::string nodes_answer(const Query& query, const std::vector<InstancePointer>& instances,
                         const CatalogOptions& options);
// Returns the response body for Route::agent, Route::datacenters or Route::leader.
std::string fixed_response(Route route, const CatalogOptions& options);

}  // namespace conclave::catalog
