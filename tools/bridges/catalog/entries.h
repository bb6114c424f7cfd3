#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/catalog/query.h"
#include "conclave/registry/directory_view.h"

namespace conclave::catalog {

// The JSON of Consul's API and of Prometheus's http_sd. Bytes that are not UTF-8 become U+FFFD.
//
// An instance is a service on a node that is named after its host. It has one check, which passes
// while it gets requests and is critical otherwise: gateways go on sending to a "warning".
// An instance of an agent can also have a warning, and a second check for its maintenance.

struct CatalogOptions {
  std::string datacenter = "dc1";
  // Traefik ignores Consul's weights. This adds the tag from which it takes them.
  bool traefik_weights = false;
};

// Traefik drops a whole service for one address that it cannot parse, so such a one is critical.
State state_of(const KnownInstance& known);

// The instance's part of a list; `index` is the catalog's at the instance's last change.
std::string instance_entry(Route route, const KnownInstance& known, std::uint64_t index,
                           const CatalogOptions& options);
// One member of the object /v1/catalog/services: "web":["a","b"]
std::string service_entry(std::string_view name, const std::set<std::string_view>& tags);
// The whole answer of Route::nodes or Route::node, from the selected instances of all services.
std::string nodes_answer(const Query& query, const std::vector<InstancePointer>& instances,
                         const CatalogOptions& options);
// The whole answer of Route::agent, datacenters or leader.
std::string fixed_answer(Route route, const CatalogOptions& options);

}  // namespace conclave::catalog
