#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "conclave/cli/verbs/context.h"
#include "conclave/cli/verbs/directory_flags.h"
#include "conclave/cli/verbs/serving.h"
#include "conclave/session/queue.h"
#include "conclave/xds/bootstrap.h"
#include "conclave/xds/server.h"

namespace conclave::cli {
namespace {

constexpr TextFlag kBootstrapFlag{"bootstrap"};
constexpr TextFlag kEnvoyListenFlag{"envoy-listen", ValueKind::word};
constexpr TextFlag kXdsIdFlag{"id", ValueKind::name};
constexpr TextFlag kXdsZoneFlag{"zone", ValueKind::name};
constexpr TextFlag kClientCacertFlag{"client-cacert", ValueKind::path};
constexpr TextFlag kClientCertFlag{"client-cert", ValueKind::path};
constexpr TextFlag kClientKeyFlag{"client-key", ValueKind::path};

constexpr Flag kXdsFlags[] = {
    {kListenFlag,
     {.fallback = "127.0.0.1:18000",
      .help = "HOST:PORT to serve on; with --bootstrap, the addresses of all adapters, separated "
              "by commas"}},
    kListenMetricsRow,
    kCertFileRow,
    kKeyFileRow,
    kTrustedCaFileRow,
    kTrustNetworkRow,
    kCopyRow,
    kKeepMissingRow,
    {kBootstrapFlag,
     {.help = "print the bootstrap file for a client, and exit; TEXT is envoy or grpc"}},
    {kEnvoyListenFlag,
     {.help = "with --bootstrap envoy: IP:PORT of Envoy's listener (default: 127.0.0.1:10000)",
      .needs = "bootstrap"}},
    {kXdsIdFlag,
     {.help = "with --bootstrap: the client's name in the log (default: the host's name)",
      .needs = "bootstrap"}},
    {kXdsZoneFlag, {.help = "with --bootstrap: the client's zone", .needs = "bootstrap"}},
    {kClientCacertFlag,
     {.help =
          "with --bootstrap: path, on the client, of the CA certificate that signed --cert-file",
      .needs = "bootstrap"}},
    {kClientCertFlag,
     {.help = "with --bootstrap: path, on the client, of the client's certificate",
      .needs = "bootstrap client-key"}},
    {kClientKeyFlag, {.help = "the key of --client-cert", .needs = "bootstrap client-cert"}},
    {kQuietFlag, {.letter = 'q', .help = "print nothing but errors"}},
};

constexpr std::string_view kXdsDetails =
    "Sends the instances in the registry to Envoy and to gRPC clients, by the xDS protocol. The "
    "adapter uses one aggregated stream (ADS), without incremental updates. Each service becomes "
    "an Envoy cluster. A gRPC client dials xds:///SERVICE, and finds its bootstrap file in "
    "GRPC_XDS_BOOTSTRAP.\n"
    "\n"
    "Clients use only the instances that are up, in proportion to their weights. A client "
    "that has a zone uses other zones only while no instance in its own zone works. Envoy "
    "speaks HTTP/2 to a service whose instances have --meta protocol=grpc or --meta "
    "protocol=http2.\n"
    "\n"
    "The adapter opens its port once it has read the registry. While the cluster or the adapter is "
    "unreachable, clients keep the instances that they know. If a client rejects an update, the "
    "adapter prints the reason on stderr.";

struct BootstrapFlags {
  std::string (*make_file)(const xds::BootstrapOptions&);
  xds::BootstrapOptions options;
};

Result<std::vector<HostPort>> bridge_addresses(const Arguments& arguments) {
  std::vector<HostPort> bridges;
  for (const std::string& address : arguments.list(kListenFlag)) {
    const Result<Url> url = parse_url("http://" + address);
    if (!url || url->port == 0 || is_wildcard_host(url->host)) {
      return usage_error(
          "--bootstrap needs the address at which clients reach the adapter as --listen, "
          "not " +
          address);
    }
    HostPort bridge{url->host, url->port};
    if (!std::ranges::contains(bridges, bridge)) bridges.push_back(std::move(bridge));
  }
  if (bridges.empty()) return usage_error("--listen names no address");
  return bridges;
}

Result<HostPort> envoy_listener(const Arguments& arguments) {
  if (!arguments.has(kEnvoyListenFlag)) return xds::BootstrapOptions().listener;
  if (arguments.get(kBootstrapFlag) != "envoy") {
    return usage_error("--envoy-listen needs --bootstrap envoy");
  }
  const Result<Url> url = listen_url(arguments, kEnvoyListenFlag);
  if (!url) return url.error();
  if (!is_bindable_host(url->host)) {
    return usage_error("--envoy-listen needs an IP address, not " + url->host);
  }
  return HostPort{url->host == "localhost" ? "127.0.0.1" : url->host, url->port};
}

Result<BootstrapFlags> xds_bootstrap_flags(const Arguments& arguments) {
  const std::string kind = arguments.get(kBootstrapFlag);
  if (kind != "grpc" && kind != "envoy")
    return usage_error("--bootstrap is grpc or envoy, not " + kind);
  const Result<std::vector<HostPort>> bridges = bridge_addresses(arguments);
  if (!bridges) return bridges.error();
  const Result<HostPort> listener = envoy_listener(arguments);
  if (!listener) return listener.error();
  if (arguments.has(kTrustedCaFileFlag) && !arguments.has(kClientCertFlag)) {
    return usage_error("with --trusted-ca-file, a client needs --client-cert and --client-key");
  }
  const xds::BootstrapOptions options{
      .bridges = *bridges,
      .listener = *listener,
      .node = arguments.get(kXdsIdFlag).empty() ? HolderInfo::of_this_process("").host
                                                : arguments.get(kXdsIdFlag),
      .zone = arguments.get(kXdsZoneFlag),
      .has_tls = arguments.has(kCertFileFlag) || arguments.has(kClientCacertFlag) ||
                 arguments.has(kClientCertFlag),
      .ca_file = arguments.get(kClientCacertFlag),
      .certificate_file = arguments.get(kClientCertFlag),
      .key_file = arguments.get(kClientKeyFlag)};
  return BootstrapFlags{kind == "grpc" ? xds::grpc_bootstrap : xds::envoy_bootstrap, options};
}

Result<xds::ServeOptions> xds_flags(const Arguments& arguments) {
  const Result<http::ServerOptions> listener = listener_options(arguments);
  if (!listener) return listener.error();
  const Result<std::optional<Url>> metrics = metrics_url(arguments);
  if (!metrics) return metrics.error();
  return xds::ServeOptions{*listener, *metrics, directory_options(arguments),
                           operator_log(arguments)};
}

int run_xds(const Arguments& arguments) {
  if (!arguments.has(kBootstrapFlag))
    return run_bridge(arguments, xds_flags(arguments), xds::serve);
  const Result<BootstrapFlags> flags = xds_bootstrap_flags(arguments);
  return flags ? print(flags->make_file(flags->options)) : fail(flags.error());
}

constexpr Verb kXdsRows[] = {
    {.name = "xds",
     .summary = "serve the services to Envoy and to gRPC clients",
     .details = kXdsDetails,
     .example = "  conclave xds --listen 10.0.0.2:18000 --trust-network --listen-metrics :18001\n"
                "  conclave xds --listen 10.0.0.2:18000,10.0.0.3:18000 --bootstrap envoy\n"
                "  conclave xds --listen 10.0.0.2:18000 --bootstrap grpc --zone rack-1",
     .flags = kXdsFlags,
     .run = run_xds},
};

}  // namespace

extern constexpr VerbTable kXdsTable = kXdsRows;

}  // namespace conclave::cli
