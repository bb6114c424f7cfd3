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

// The messages of xDS, to and from bytes. Pure.

inline constexpr std::string_view kAdsPath =
    "/envoy.service.discovery.v3.AggregatedDiscoveryService/StreamAggregatedResources";
// Two names in the bootstrap file for Envoy: its cluster for the bridge, and its routes.
inline constexpr char kBridgeCluster[] = "conclave-xds";
inline constexpr char kHostRoutes[] = "conclave:hosts";

// In the order in which a client has to get them, so that nothing refers to what it lacks.
enum class Type : std::uint8_t { cluster, assignment, listener, route };
inline constexpr std::array kTypes = {Type::cluster, Type::assignment, Type::listener, Type::route};

std::string_view name_of(Type type);  // "cluster"
std::string_view url_of(Type type);
std::optional<Type> type_of(std::string_view url);

struct Endpoint {
  std::string ip{};
  std::uint16_t port = 0;
  std::uint32_t weight = 0;  // above 0
  std::string zone{};        // UTF-8
  std::string metadata{};    // from encode_metadata()

  friend auto operator<=>(const Endpoint&, const Endpoint&) = default;
};

// One or more resources.
struct Encoded {
  std::string bytes{};
  Digest digest = 0;

  static Encoded of(std::string bytes) {
    const Digest digest = digest_of(bytes);
    return {std::move(bytes), digest};
  }
};

// The instance's version, tags and metadata, where Envoy's subsets look for them. Empty if it has
// none.
std::string encode_metadata(const Instance& instance);

// A response is its head, followed by any number of the resources below. Names must be UTF-8.
std::string encode_head(Type type, std::string_view version, std::string_view nonce);
// The cluster, listener or route of a service, for a client that asks for it by name, as gRPC does.
std::string encode_resource(Type type, const std::string& service);
// It must depend on as little as possible: Envoy closes the connections of a cluster that changes.
std::string encode_envoy_cluster(const std::string& service, bool is_http2);
// The routes named kHostRoutes, from the services by their hosts in lower case. Any other Host
// header is taken for the exact name of a cluster.
std::string encode_host_routes(const std::map<std::string, std::string>& services);

struct Assignment {
  std::span<const Endpoint> endpoints{};  // no address may be there twice, or also in `leaving`
  // Endpoints outside this zone get requests only while none within it works. It must be empty or
  // the zone of an endpoint.
  std::string_view near_zone{};
  bool has_metadata = false;
  std::span<const Endpoint> leaving{};  // these are marked as unhealthy, and get no requests
  // Only our own clusters need this, since they eject endpoints. A user's cluster with health
  // checks keeps Envoy's rule, by which a zone that has lost endpoints passes some requests on.
  bool stays_near = false;
};
std::string encode_assignment(const std::string& service, const Assignment& content);

}  // namespace conclave::xds
