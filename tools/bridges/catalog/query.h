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
  // Lists with one entry for each instance.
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
  keys,         // /v1/kv/…: there are none
};
inline constexpr std::size_t kInstanceRoutes = 4;

// Which instances a list has, by the status of their checks.
enum class State : std::uint8_t { any, passing, critical, warning };

// What a request asks for.
struct Query {
  Route route = Route::services;
  std::optional<std::string> service{};  // nullopt: all
  State state = State::any;
  InstanceSelector selector{};
  std::string node{};

  std::uint64_t index = 0;  // of the answer that the client has; 0: none
  Duration wait = std::chrono::minutes(5);

  bool lists_nodes() const { return route == Route::nodes || route == Route::node; }
  bool lists_instances() const { return static_cast<std::size_t>(route) < kInstanceRoutes; }
};

// A time in Go's form, such as "120000ms" or "1m30s"; a number alone is seconds.
std::optional<double> seconds_in(std::string_view text);

// The error is the answer to a request for what is not served. A parameter that would narrow the
// answer is never ignored: the gateway would get instances that were not meant for it.
Result<Query, http::Response> read_query(const http::Request& request, std::string_view datacenter);

}  // namespace conclave::catalog
