#pragma once

#include <array>
#include <compare>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "conclave/base/digest.h"
#include "conclave/registry/instance.h"

namespace conclave::xds {

inline constexpr std::string_view kAdsPath =
    "/envoy.service.discovery.v3.AggregatedDiscoveryService/StreamAggregatedResources";
// The names that Envoy's bootstrap file uses for the bridge's cluster and the route configuration.
inline constexpr char kBridgeCluster[] = "conclave-xds";
inline constexpr char kHostRoutes[] = "conclave:hosts";

// The resource types, in the order in which they must be sent to avoid dangling references.
enum class Type : std::uint8_t { cluster, assignment, listener, route };
inline constexpr std::array kTypes = {Type::cluster, Type::assignment, Type::listener, Type::route};

std::string_view name_of(Type type);  // returns a short name, such as "cluster"
std::string_view url_of(Type type);
std::optional<Type> type_of(std::string_view url);

struct Endpoint {
  std::string ip{};
  std::uint16_t port = 0;
  std::uint32_t weight = 0;  // the load balancing weight, which must be above 0
  std::string zone{};        // the availability zone, which must be valid UTF-8
  std::string metadata{};    // the version, tags and metadata, serialized by encode_metadata()

  friend auto operator<=>(const Endpoint&, const Endpoint&) = default;
};

// One or more serialized xDS resources, with their digest.
struct Encoded {
  std::string bytes{};
  Digest digest = 0;

  static Encoded of(std::string bytes) {
    const Digest digest = digest_of(bytes);
    return {std::move(bytes), digest};
  }
};

// Encodes the version, tags and metadata for Envoy's subset load balancer, or returns "" if none.
std::string encode_metadata(const Instance& instance);

// Encodes the start of a response, to which resources are appended. Names must be valid UTF-8.
std::string encode_head(Type type, std::string_view version, std::string_view nonce);
// Encodes a service's cluster, listener or route for clients that request it by name, like gRPC.
std::string encode_resource(Type type, const std::string& service);
// Encodes a service's cluster for Envoy. Avoid adding inputs that change often, because Envoy
// closes a cluster's connections whenever the cluster's definition changes.
std::string encode_envoy_cluster(const std::string& service, bool is_http2);
// Encodes the route configuration kHostRoutes. `services` maps each lower-case host to its service.
// Any other Host header is treated as the exact name of a cluster.
std::string encode_host_routes(const std::map<std::string, std::string>& services);

struct Assignment {
  // The endpoints that get requests. An address may occur only once in this list and `leaving`.
  std::span<const Endpoint> endpoints{};
  // The client's availability zone. Endpoints in other zones get requests only while no endpoint in
  // this zone works. The value must be empty or the zone of one of the endpoints.
  std::string_view near_zone{};
  bool has_metadata = false;
  std::span<const Endpoint> leaving{};  // removed endpoints, which are sent as unhealthy
  // If true, Envoy sends requests only to `near_zone`, even if most endpoints there are unhealthy.
  // The clusters that the bridge defines need this, because they eject failing endpoints. A cluster
  // that the user defines keeps Envoy's default, which shifts some requests to other zones.
  bool stays_near = false;
};
std::string encode_assignment(const std::string& service, const Assignment& content);

}  // namespace conclave::xds
