#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/http/message.h"
#include "conclave/registry/instance.h"

namespace conclave::catalog {

enum class Route : std::uint8_t {
  // The first four routes return a list with one entry for each instance.
  health,     // /v1/health/service/NAME
  instances,  // /v1/catalog/service/NAME
  checks,     // /v1/health/checks/NAME, /v1/health/state/STATE
  targets,    // /http_sd, /http_sd/NAME

  services,     // /v1/catalog/services
  nodes,        // /v1/catalog/nodes
  node,         // /v1/catalog/node/HOST
  agent,        // /v1/agent/self
  datacenters,  // /v1/catalog/datacenters
  leader,       // /v1/status/leader
  keys,         // /v1/kv/…, which always returns 404
};
inline constexpr std::size_t kInstanceRoutes = 4;

// The status of an instance's check. A query uses it to filter instances.
enum class State : std::uint8_t { any, passing, critical, warning };

struct Query {
  Route route = Route::services;
  std::optional<std::string> service{};  // the service to list, or nullopt for all services
  State state = State::any;
  InstanceSelector selector{};
  std::string node{};

  std::uint64_t index = 0;  // the X-Consul-Index of the client's previous response, or 0
  Duration wait = std::chrono::minutes(5);

  bool lists_nodes() const { return route == Route::nodes || route == Route::node; }
  bool lists_instances() const { return static_cast<std::size_t>(route) < kInstanceRoutes; }
};

// Parses a Go duration such as "120000ms" or "1m30s" into seconds. A bare number counts as seconds.
std::optional<double> seconds_in(std::string_view text);

// Parses a request, or returns the error response. An unsupported filter is an error, because
// ignoring the filter would give the gateway instances that it meant to exclude.
Result<Query, http::Response> read_query(const http::Request& request, std::string_view datacenter);

}  // namespace conclave::catalog
