#include "conclave/xds/messages.h"

#include <algorithm>
#include <map>
#include <utility>

#include "conclave/base/check.h"
#include "conclave/base/printing.h"
#include "conclave/base/text/numbers.h"
#include "conclave/base/text/utf8.h"
#include "conclave/xds/envoy.pb.h"

namespace conclave::xds {
namespace {

constexpr std::array<std::string_view, 4> kTypeUrls = {
    "type.googleapis.com/envoy.config.cluster.v3.Cluster",
    "type.googleapis.com/envoy.config.endpoint.v3.ClusterLoadAssignment",
    "type.googleapis.com/envoy.config.listener.v3.Listener",
    "type.googleapis.com/envoy.config.route.v3.RouteConfiguration"};

// Values of Envoy's enumerations.
constexpr std::uint32_t kApiV3 = 2;
constexpr std::uint32_t kDiscoveryByEds = 3;
constexpr std::uint32_t kHealthy = 1;
constexpr std::uint32_t kUnhealthy = 2;
constexpr std::uint32_t kAnyEndpoint = 1;

constexpr std::uint32_t kConnectTimeoutSeconds = 1;
// Shorter than the idle timeout of common servers. A request would fail if it were sent just as the
// server closes the connection.
constexpr std::uint32_t kIdleTimeoutSeconds = 1;
// A host that loses power does not reset its connections. So Envoy's kernel probes idle
// connections, and closes a connection on which neither data nor probes are acknowledged.
constexpr std::uint32_t kKeepaliveSeconds = 5;
constexpr std::uint32_t kUnacknowledgedMs = 20'000;
// Linux's numbers for the socket option TCP_USER_TIMEOUT.
constexpr std::uint32_t kTcpLevel = 6;
constexpr std::uint32_t kTcpUserTimeout = 18;
// Equal to Envoy's limit on a cluster's pending requests. By default Envoy retries only three
// requests at a time, and fails the other requests that hit a dead instance.
constexpr std::uint32_t kRetriesAtOnce = 1024;
// Raised from Envoy's default of 1,024, because each open WebSocket or gRPC stream counts.
constexpr std::uint32_t kRequestsAtOnce = 65'536;
constexpr std::uint32_t kRetriesOfRequest = 20;
// Enough picks to find another instance, even if the failed instance has the highest weight.
constexpr std::uint32_t kPicksForRetry = 256;
constexpr std::uint32_t kTriesInZone = 3;
constexpr std::uint32_t kFailuresToEject = 3;
constexpr std::uint32_t kEjectionSeconds = 30;
// In percent. Envoy stays in its own zone while a hundredth of the endpoints there are healthy.
constexpr std::uint32_t kOverprovisioning = 10'000;
// If fewer than this percentage of endpoints are healthy, Envoy also uses the ejected endpoints. So
// a brief network fault does not send all requests to a few endpoints.
constexpr double kPanicPercent = 33;
constexpr std::string_view kHexPrefix = "conclave-hex:";

// Encodes a response with one resource. Protobuf merges such messages if they are concatenated.
std::string as_resource(Type type, const google::protobuf::MessageLite& message) {
  wire::DiscoveryResponse response;
  wire::Any& any = *response.add_resources();
  any.set_type_url(std::string(url_of(type)));
  any.set_value(message.SerializeAsString());
  return response.SerializeAsString();
}

// `type` is the name of a message below envoy.extensions.
void pack_extension(wire::Any& any, const std::string& type, const std::string& value = {}) {
  any.set_type_url("type.googleapis.com/envoy.extensions." + type);
  any.set_value(value);
}

void use_this_stream(wire::ConfigSource& source) {
  source.set_ads("");
  source.set_resource_api_version(kApiV3);
}

// gRPC's C core, which Python uses, writes a route's cluster name into JSON without escaping it. So
// a service name with a quote or a backslash is encoded in hexadecimal.
std::string cluster_for_route(const std::string& service) {
  if (service.find_first_of("\"\\") == service.npos && !service.starts_with(kHexPrefix)) {
    return service;
  }
  return std::string(kHexPrefix) + hex_encoded(service);
}

std::string service_of_cluster(const std::string& name) {
  if (!name.starts_with(kHexPrefix)) return name;
  std::string service;
  for (std::size_t at = kHexPrefix.size(); at + 2 <= name.size(); at += 2) {
    service += static_cast<char>(leading_integer<unsigned char>(name.substr(at, 2), 16));
  }
  return is_utf8(service) && cluster_for_route(service) == name ? service : name;
}

wire::Cluster cluster_of(const std::string& name) {
  wire::Cluster cluster;
  cluster.set_name(name);
  if (const std::string service = service_of_cluster(name); service != name) {
    cluster.mutable_eds_cluster_config()->set_service_name(service);
  }
  cluster.set_type(kDiscoveryByEds);
  use_this_stream(*cluster.mutable_eds_cluster_config()->mutable_eds_config());
  cluster.mutable_connect_timeout()->set_value(kConnectTimeoutSeconds);
  auto& thresholds = *cluster.mutable_circuit_breakers()->add_thresholds();
  thresholds.mutable_max_retries()->set_value(kRetriesAtOnce);
  return cluster;
}

// Enables outlier detection, or Envoy would keep trying a dead host while its instances are listed.
// Only connection failures count, and each successful connection resets the count.
void eject_unreachable_endpoints(wire::Cluster& cluster) {
  auto& outliers = *cluster.mutable_outlier_detection();
  outliers.set_split_external_local_origin_errors(true);
  outliers.mutable_consecutive_local_origin_failure()->set_value(kFailuresToEject);
  outliers.mutable_max_ejection_percent()->set_value(100);
  outliers.mutable_max_ejection_time()->set_value(kEjectionSeconds);
  outliers.mutable_enforcing_consecutive_5xx()->set_value(0);
  outliers.mutable_enforcing_success_rate()->set_value(0);
  outliers.mutable_enforcing_local_origin_success_rate()->set_value(0);
  cluster.mutable_common_lb_config()->mutable_healthy_panic_threshold()->set_value(kPanicPercent);
}

wire::Listener listener_of(const std::string& service) {
  wire::HttpConnectionManager manager;
  manager.set_stat_prefix("conclave");
  use_this_stream(*manager.mutable_rds()->mutable_config_source());
  manager.mutable_rds()->set_route_config_name(service);
  auto& router = *manager.add_http_filters();
  router.set_name("envoy.filters.http.router");
  pack_extension(*router.mutable_typed_config(), "filters.http.router.v3.Router");
  wire::Listener listener;
  listener.set_name(service);
  pack_extension(*listener.mutable_api_listener()->mutable_api_listener(),
                 "filters.network.http_connection_manager.v3.HttpConnectionManager",
                 manager.SerializeAsString());
  return listener;
}

wire::RouteConfiguration route_of(const std::string& service) {
  wire::RouteConfiguration configuration;
  configuration.set_name(service);
  auto& host = *configuration.add_virtual_hosts();
  host.set_name(service);
  host.add_domains("*");
  auto& route = *host.add_routes();
  route.mutable_match()->set_prefix("");
  route.mutable_route()->set_cluster(cluster_for_route(service));
  return configuration;
}

// Retries requests to an instance that has died but is still registered. By default, Envoy would
// pick the same instance again, and would never leave a zone with only dead instances. Only
// requests that no instance has received are retried.
wire::RouteConfiguration::RetryPolicy retry_policy() {
  wire::RouteConfiguration::RetryPolicy retries;
  retries.set_retry_on("connect-failure,refused-stream,reset-before-request");
  retries.mutable_num_retries()->set_value(kRetriesOfRequest);
  auto& hosts = *retries.add_retry_host_predicate();
  hosts.set_name("envoy.retry_host_predicates.previous_hosts");
  pack_extension(*hosts.mutable_typed_config(),
                 "retry.host.previous_hosts.v3.PreviousHostsPredicate");
  retries.set_host_selection_retry_max_attempts(kPicksForRetry);
  auto& zones = *retries.mutable_retry_priority();
  zones.set_name("envoy.retry_priorities.previous_priorities");
  wire::Number frequency;
  frequency.set_value(kTriesInZone);
  pack_extension(*zones.mutable_typed_config(),
                 "retry.priority.previous_priorities.v3.PreviousPrioritiesConfig",
                 frequency.SerializeAsString());
  return retries;
}

wire::ClusterLoadAssignment::LbEndpoint& add_endpoint(
    wire::ClusterLoadAssignment::LocalityLbEndpoints& locality, const Endpoint& one,
    std::uint32_t health) {
  auto& endpoint = *locality.add_lb_endpoints();
  auto& address = *endpoint.mutable_endpoint()->mutable_address()->mutable_socket_address();
  address.set_address(one.ip);
  address.set_port_value(one.port);
  endpoint.set_health_status(health);
  return endpoint;
}

// Adds the removed endpoints as unhealthy. If under half of a priority's endpoints are healthy,
// Envoy "panics" and uses all of them. So removed endpoints get a last priority of their own, and
// no metadata, which keeps them out of subsets. If no others remain, Envoy drops the requests.
void add_leaving(wire::ClusterLoadAssignment& assignment, std::span<const Endpoint> leaving) {
  std::uint32_t priority = 0;
  for (const auto& other : assignment.endpoints()) {
    priority = std::max(priority, other.priority() + 1);
  }
  if (priority == 0) {
    auto& drop = *assignment.mutable_policy()->add_drop_overloads();
    drop.set_category("no-instance");
    drop.mutable_drop_percentage()->set_value(100);
  }
  auto& locality = *assignment.add_endpoints();
  locality.mutable_locality()->set_sub_zone("leaving");
  locality.mutable_load_balancing_weight()->set_value(1);
  locality.set_priority(priority);
  for (const Endpoint& one : leaving) add_endpoint(locality, one, kUnhealthy);
}

}  // namespace

std::string_view name_of(Type type) {
  return enumerator_name(type);
}

std::string_view url_of(Type type) {
  return kTypeUrls.at(static_cast<std::size_t>(type));
}

std::optional<Type> type_of(std::string_view url) {
  for (const Type type : kTypes) {
    if (url == url_of(type)) return type;
  }
  return std::nullopt;
}

std::string encode_metadata(const Instance& instance) {
  if (instance.version.empty() && instance.tags.empty() && instance.metadata.empty()) return {};
  std::map<std::string, wire::Metadata::Value> fields;
  for (const auto& [name, value] : instance.metadata) {
    fields[as_utf8(name)].set_string_value(as_utf8(value));
  }
  if (!instance.version.empty()) fields["version"].set_string_value(as_utf8(instance.version));
  if (!instance.tags.empty()) fields.erase("tags");
  for (const std::string& tag : instance.tags) {
    fields["tags"].mutable_list_value()->add_values()->set_string_value(as_utf8(tag));
  }
  wire::Metadata metadata;
  auto& entry = *metadata.add_filter_metadata();
  entry.set_key("envoy.lb");
  for (auto& [name, value] : fields) {
    auto& field = *entry.mutable_value()->add_fields();
    field.set_key(name);
    *field.mutable_value() = std::move(value);
  }
  return metadata.SerializeAsString();
}

std::string encode_head(Type type, std::string_view version, std::string_view nonce) {
  wire::DiscoveryResponse response;
  response.set_version_info(std::string(version));
  response.set_type_url(std::string(url_of(type)));
  response.set_nonce(std::string(nonce));
  return response.SerializeAsString();
}

std::string encode_resource(Type type, const std::string& service) {
  CONCLAVE_CHECK(type != Type::assignment, "an assignment needs its endpoints");
  if (type == Type::cluster) return as_resource(type, cluster_of(service));
  if (type == Type::listener) return as_resource(type, listener_of(service));
  return as_resource(type, route_of(service));
}

std::string encode_envoy_cluster(const std::string& service, bool is_http2) {
  wire::Cluster cluster = cluster_of(service);
  auto& thresholds = *cluster.mutable_circuit_breakers()->mutable_thresholds(0);
  thresholds.mutable_max_connections()->set_value(kRequestsAtOnce);
  thresholds.mutable_max_requests()->set_value(kRequestsAtOnce);
  eject_unreachable_endpoints(cluster);
  auto& subsets = *cluster.mutable_lb_subset_config();
  subsets.set_fallback_policy(kAnyEndpoint);
  subsets.set_list_as_any(true);
  for (const char* key : {"version", "tags"}) subsets.add_subset_selectors()->add_keys(key);
  auto& keepalive = *cluster.mutable_upstream_connection_options()->mutable_tcp_keepalive();
  keepalive.mutable_keepalive_time()->set_value(kKeepaliveSeconds);
  keepalive.mutable_keepalive_interval()->set_value(kKeepaliveSeconds);
  auto& user_timeout = *cluster.mutable_upstream_bind_config()->add_socket_options();
  user_timeout.set_level(kTcpLevel);
  user_timeout.set_name(kTcpUserTimeout);
  user_timeout.set_int_value(kUnacknowledgedMs);
  wire::HttpProtocolOptions options;
  if (is_http2) {
    options.mutable_explicit_http_config()->set_http2_protocol_options("");
  } else {
    options.mutable_explicit_http_config()->set_http_protocol_options("");
    auto& common = *options.mutable_common_http_protocol_options();
    common.mutable_idle_timeout()->set_value(kIdleTimeoutSeconds);
  }
  const std::string type = "upstreams.http.v3.HttpProtocolOptions";
  auto& entry = *cluster.add_typed_extension_protocol_options();
  entry.set_key("envoy.extensions." + type);
  pack_extension(*entry.mutable_value(), type, options.SerializeAsString());
  return as_resource(Type::cluster, cluster);
}

std::string encode_host_routes(const std::map<std::string, std::string>& services) {
  wire::RouteConfiguration configuration;
  configuration.set_name(kHostRoutes);
  const auto add_host = [&configuration](const std::string& domain) {
    auto* host = configuration.add_virtual_hosts();
    host->set_name(domain);
    host->add_domains(domain);
    return host;
  };
  const auto add_route = [&add_host, retries = retry_policy()](const std::string& domain) {
    auto& route = *add_host(domain)->add_routes();
    route.mutable_match()->set_prefix("/");
    // Without a timeout of 0, Envoy would cut off every request after 15 s.
    route.mutable_route()->mutable_timeout()->set_value(0);
    *route.mutable_route()->mutable_retry_policy() = retries;
    return route.mutable_route();
  };
  // Give the bridge's name no route, so that clients cannot reach it with Envoy's certificate.
  add_host(kBridgeCluster);
  for (const auto& [host, service] : services) {
    if (host != kBridgeCluster) add_route(host)->set_cluster(service);
  }
  add_route("*")->set_cluster_header(":authority");
  return as_resource(Type::route, configuration);
}

// gRPC's round robin ignores the weights of endpoints but heeds those of localities, and Envoy does
// the opposite. So the endpoints of one zone and weight form a locality with the sum of their
// weights.
std::string encode_assignment(const std::string& service, const Assignment& content) {
  std::map<std::pair<std::string_view, std::uint32_t>, std::vector<const Endpoint*>> localities;
  for (const Endpoint& one : content.endpoints) localities[{one.zone, one.weight}].push_back(&one);
  wire::ClusterLoadAssignment assignment;
  assignment.set_cluster_name(service);
  for (const auto& [key, members] : localities) {
    const auto& [zone, weight] = key;
    auto& locality = *assignment.add_endpoints();
    locality.mutable_locality()->set_zone(std::string(zone));
    locality.mutable_locality()->set_sub_zone("weight-" + std::to_string(weight));
    locality.mutable_load_balancing_weight()->set_value(weight *
                                                        static_cast<std::uint32_t>(members.size()));
    locality.set_priority(content.near_zone.empty() || zone == content.near_zone ? 0 : 1);
    for (const Endpoint* member : members) {
      auto& endpoint = add_endpoint(locality, *member, kHealthy);
      endpoint.mutable_load_balancing_weight()->set_value(weight);
      if (content.has_metadata && !member->metadata.empty())
        endpoint.set_metadata(member->metadata);
    }
  }
  if (content.stays_near && !content.near_zone.empty()) {
    assignment.mutable_policy()->mutable_overprovisioning_factor()->set_value(kOverprovisioning);
  }
  if (!content.leaving.empty()) add_leaving(assignment, content.leaving);
  return as_resource(Type::assignment, assignment);
}

}  // namespace conclave::xds
