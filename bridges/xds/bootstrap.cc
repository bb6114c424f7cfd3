#include "conclave/xds/bootstrap.h"

#include <nlohmann/json.hpp>

#include "conclave/base/text/url.h"

namespace conclave::xds {
namespace {

using Json = nlohmann::ordered_json;

constexpr char kBridgeCluster[] = "conclave-xds";
constexpr char kSystemAuthorities[] = "/etc/ssl/certs/ca-certificates.crt";
constexpr int kExamplePort = 10'000;
constexpr int kExampleRetries = 20;
// Enough to get past the turns of an instance with the highest weight.
constexpr int kPicksForRetry = 256;
constexpr int kTriesInZone = 3;

std::string file_text(const Json& json) {
  return json.dump(2, ' ', false, Json::error_handler_t::replace) + "\n";
}

Json typed(const std::string& type) {
  Json json;
  json["@type"] = "type.googleapis.com/envoy.extensions." + type;
  return json;
}

Json node_of(const BootstrapOptions& options) {
  Json node;
  node["id"] = options.node;
  node["cluster"] = "conclave";
  if (!options.zone.empty()) node["locality"]["zone"] = options.zone;
  return node;
}

Json socket_address(const std::string& host, int port) {
  Json json;
  json["socket_address"]["address"] = host;
  json["socket_address"]["port_value"] = port;
  return json;
}

Json transport_socket(const BootstrapOptions& options) {
  const std::string& host = options.bridge.host;
  const bool is_ip = host != "localhost" && is_bindable_host(host);
  Json tls = typed("transport_sockets.tls.v3.UpstreamTlsContext");
  if (!is_ip) tls["sni"] = host;
  Json& common = tls["common_tls_context"];
  common["alpn_protocols"].push_back("h2");
  Json& validation = common["validation_context"];
  validation["trusted_ca"]["filename"] =
      options.ca_file.empty() ? kSystemAuthorities : options.ca_file;
  // Without this, Envoy would take any certificate of the authority.
  Json& name = validation["match_typed_subject_alt_names"][0];
  name["san_type"] = is_ip ? "IP_ADDRESS" : "DNS";
  name["matcher"]["exact"] = host;
  if (!options.certificate_file.empty()) {
    common["tls_certificates"][0]["certificate_chain"]["filename"] = options.certificate_file;
    common["tls_certificates"][0]["private_key"]["filename"] = options.key_file;
  }
  Json socket;
  socket["name"] = "envoy.transport_sockets.tls";
  socket["typed_config"] = tls;
  return socket;
}

Json bridge_cluster(const BootstrapOptions& options) {
  Json cluster;
  cluster["name"] = kBridgeCluster;
  cluster["type"] = "STRICT_DNS";
  cluster["dns_lookup_family"] = "V4_PREFERRED";
  cluster["connect_timeout"] = "2s";
  cluster["load_assignment"]["cluster_name"] = kBridgeCluster;
  cluster["load_assignment"]["endpoints"][0]["lb_endpoints"][0]["endpoint"]["address"] =
      socket_address(options.bridge.host, options.bridge.port);
  Json http = typed("upstreams.http.v3.HttpProtocolOptions");
  Json& pings = http["explicit_http_config"]["http2_protocol_options"]["connection_keepalive"];
  pings["interval"] = "10s";
  pings["timeout"] = "10s";
  cluster["typed_extension_protocol_options"]
         ["envoy.extensions.upstreams.http.v3.HttpProtocolOptions"] = http;
  if (options.has_tls) cluster["transport_socket"] = transport_socket(options);
  return cluster;
}

// For an instance that has died, and is still announced. Envoy takes it for healthy: left to
// itself, it would try the same one again, and never leave a zone of such instances.
Json retry_policy() {
  Json retries;
  retries["retry_on"] = "connect-failure";
  retries["num_retries"] = kExampleRetries;
  Json& hosts = retries["retry_host_predicate"][0];
  hosts["name"] = "envoy.retry_host_predicates.previous_hosts";
  hosts["typed_config"] = typed("retry.host.previous_hosts.v3.PreviousHostsPredicate");
  retries["host_selection_retry_max_attempts"] = kPicksForRetry;
  Json& zones = retries["retry_priority"];
  zones["name"] = "envoy.retry_priorities.previous_priorities";
  zones["typed_config"] = typed("retry.priority.previous_priorities.v3.PreviousPrioritiesConfig");
  zones["typed_config"]["update_frequency"] = kTriesInZone;
  return retries;
}

Json example_listener() {
  Json manager = typed("filters.network.http_connection_manager.v3.HttpConnectionManager");
  manager["stat_prefix"] = "services";
  manager["strip_any_host_port"] = true;
  // The clusters come later than this file.
  manager["route_config"]["validate_clusters"] = false;
  Json& host = manager["route_config"]["virtual_hosts"][0];
  host["name"] = "services";
  host["domains"].push_back("*");
  host["routes"][0]["match"]["prefix"] = "/";
  host["routes"][0]["route"]["cluster_header"] = ":authority";
  host["routes"][0]["route"]["retry_policy"] = retry_policy();
  // Without routes: nobody may reach the bridge through Envoy, with Envoy's certificate.
  Json& closed = manager["route_config"]["virtual_hosts"][1];
  closed["name"] = kBridgeCluster;
  closed["domains"].push_back(kBridgeCluster);
  manager["http_filters"][0]["name"] = "envoy.filters.http.router";
  manager["http_filters"][0]["typed_config"] = typed("filters.http.router.v3.Router");
  Json listener;
  listener["name"] = "services";
  listener["address"] = socket_address("127.0.0.1", kExamplePort);
  Json& filter = listener["filter_chains"][0]["filters"][0];
  filter["name"] = "envoy.filters.network.http_connection_manager";
  filter["typed_config"] = manager;
  return listener;
}

}  // namespace

std::string grpc_bootstrap(const BootstrapOptions& options) {
  Json credentials;
  credentials["type"] = options.has_tls ? "tls" : "insecure";
  if (!options.ca_file.empty()) credentials["config"]["ca_certificate_file"] = options.ca_file;
  if (!options.certificate_file.empty()) {
    credentials["config"]["certificate_file"] = options.certificate_file;
    credentials["config"]["private_key_file"] = options.key_file;
  }
  Json file;
  Json& server = file["xds_servers"][0];
  server["server_uri"] = Url{"http", options.bridge.host, options.bridge.port}.address();
  server["channel_creds"].push_back(credentials);
  server["server_features"].push_back("xds_v3");
  file["node"] = node_of(options);
  return file_text(file);
}

std::string envoy_bootstrap(const BootstrapOptions& options) {
  Json file;
  file["node"] = node_of(options);
  Json& ads = file["dynamic_resources"]["ads_config"];
  ads["api_type"] = "GRPC";
  ads["transport_api_version"] = "V3";
  ads["set_node_on_first_message_only"] = true;
  ads["grpc_services"][0]["envoy_grpc"]["cluster_name"] = kBridgeCluster;
  Json& clusters = file["dynamic_resources"]["cds_config"];
  clusters["ads"] = Json::object();
  clusters["resource_api_version"] = "V3";
  file["static_resources"]["listeners"].push_back(example_listener());
  file["static_resources"]["clusters"].push_back(bridge_cluster(options));
  return file_text(file);
}

}  // namespace conclave::xds
