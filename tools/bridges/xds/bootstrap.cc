#include "conclave/xds/bootstrap.h"

#include <nlohmann/json.hpp>

#include "conclave/base/text/address_spelling.h"
#include "conclave/base/text/url.h"
#include "conclave/xds/messages.h"

namespace conclave::xds {
namespace {

using Json = nlohmann::ordered_json;

constexpr char kSystemAuthorities[] = "/etc/ssl/certs/ca-certificates.crt";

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
  Json tls = typed("transport_sockets.tls.v3.UpstreamTlsContext");
  const auto is_ip = [](const std::string& host) {
    return host != "localhost" && is_bindable_host(host);
  };
  const std::string& first = options.bridges.front().host;
  if (options.bridges.size() == 1 && !is_ip(first)) tls["sni"] = first;
  Json& common = tls["common_tls_context"];
  common["alpn_protocols"].push_back("h2");
  Json& validation = common["validation_context"];
  validation["trusted_ca"]["filename"] =
      options.ca_file.empty() ? kSystemAuthorities : options.ca_file;
  // Match the bridges' names, or Envoy would accept any certificate that the CA has signed.
  for (const HostPort& bridge : options.bridges) {
    Json name;
    name["san_type"] = is_ip(bridge.host) ? "IP_ADDRESS" : "DNS";
    name["matcher"]["exact"] = bridge.host;
    validation["match_typed_subject_alt_names"].push_back(name);
  }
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
  for (const HostPort& bridge : options.bridges) {
    Json endpoint;
    endpoint["endpoint"]["address"] = socket_address(bridge.host, bridge.port);
    cluster["load_assignment"]["endpoints"][0]["lb_endpoints"].push_back(endpoint);
  }
  Json http = typed("upstreams.http.v3.HttpProtocolOptions");
  Json& pings = http["explicit_http_config"]["http2_protocol_options"]["connection_keepalive"];
  pings["interval"] = "10s";
  pings["timeout"] = "10s";
  cluster["typed_extension_protocol_options"]
         ["envoy.extensions.upstreams.http.v3.HttpProtocolOptions"] = http;
  if (options.has_tls) cluster["transport_socket"] = transport_socket(options);
  return cluster;
}

Json from_the_bridge() {
  Json source;
  source["ads"] = Json::object();
  source["resource_api_version"] = "V3";
  return source;
}

Json services_listener(const HostPort& address) {
  Json manager = typed("filters.network.http_connection_manager.v3.HttpConnectionManager");
  manager["stat_prefix"] = "services";
  manager["strip_any_host_port"] = true;
  // Pass the caller's address to instances, and ignore callers' x-envoy-… headers.
  manager["use_remote_address"] = true;
  manager["upgrade_configs"][0]["upgrade_type"] = "websocket";
  // By default, a WebSocket or a gRPC stream that is silent for five minutes would be closed.
  manager["stream_idle_timeout"] = "3600s";
  manager["rds"]["route_config_name"] = kHostRoutes;
  manager["rds"]["config_source"] = from_the_bridge();
  manager["http_filters"][0]["name"] = "envoy.filters.http.router";
  manager["http_filters"][0]["typed_config"] = typed("filters.http.router.v3.Router");
  Json listener;
  listener["name"] = "services";
  listener["address"] = socket_address(address.host, address.port);
  if (normalized_host(address.host) == "::") {
    listener["address"]["socket_address"]["ipv4_compat"] = true;
  }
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
  for (const HostPort& bridge : options.bridges) {
    Json server;
    server["server_uri"] = Url{"http", bridge.host, bridge.port}.address();
    server["channel_creds"].push_back(credentials);
    server["server_features"].push_back("xds_v3");
    file["xds_servers"].push_back(server);
  }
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
  file["dynamic_resources"]["cds_config"] = from_the_bridge();
  file["static_resources"]["listeners"].push_back(services_listener(options.listener));
  file["static_resources"]["clusters"].push_back(bridge_cluster(options));
  return file_text(file);
}

}  // namespace conclave::xds
