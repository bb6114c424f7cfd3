#include <array>
#include <string>
#include <utility>

#include <unistd.h>

#include "conclave/cli/verbs/directory_flags.h"
#include "conclave/cli/verbs/serving.h"
#include "conclave/cli/verbs/verb_table.h"
#include "conclave/xds/bootstrap.h"
#include "conclave/xds/server.h"

namespace conclave::cli {
namespace {

constexpr Flag kXdsFlags[] = {
    {.name = "listen",
     .kind = FlagKind::text,
     .fallback = "127.0.0.1:18000",
     .help = "address for the clients; with --bootstrap, where they reach it",
     .input = InputKind::word},
    kListenMetricsFlag,
    kCertFileFlag,
    kKeyFileFlag,
    kTrustedCaFileFlag,
    kCopyFlag,
    kKeepMissingFlag,
    {.name = "bootstrap",
     .kind = FlagKind::text,
     .help = "grpc or envoy: print the file that such a client needs, and exit"},
    {.name = "id",
     .kind = FlagKind::text,
     .help = "with --bootstrap: the client's name in the log (without it: the host's name)",
     .input = InputKind::name,
     .needs = "bootstrap"},
    {.name = "zone",
     .kind = FlagKind::text,
     .help = "with --bootstrap: the client's zone",
     .input = InputKind::name,
     .needs = "bootstrap"},
    {.name = "client-cacert",
     .kind = FlagKind::text,
     .help = "with --bootstrap: the client's PEM file with the authority of --cert-file",
     .input = InputKind::path,
     .needs = "bootstrap"},
    {.name = "client-cert",
     .kind = FlagKind::text,
     .help = "with --bootstrap: the client's PEM file with its certificate",
     .input = InputKind::path,
     .needs = "bootstrap client-key"},
    {.name = "client-key",
     .kind = FlagKind::text,
     .help = "the key of --client-cert",
     .input = InputKind::path,
     .needs = "bootstrap client-cert"},
    {.name = "quiet", .letter = 'q', .help = "print nothing but errors"},
};

constexpr std::string_view kXdsDetails =
    "Serves the registry by xDS (ADS, state of the world). Envoy gets a cluster for each service;\n"
    "a gRPC client dials xds:///SERVICE, with GRPC_XDS_BOOTSTRAP naming its bootstrap file.\n"
    "\n"
    "Clients get only the instances that get requests, and heed their weights. A client with a\n"
    "zone uses other zones only while no instance of its own works. Host names are looked up\n"
    "here. An update that a client rejects is reported on stderr, with its reason.\n"
    "\n"
    "The port opens once the registry has been read. While the store is unreachable, the last\n"
    "answers stay; while the bridge is, clients keep what they have.";

struct BootstrapFlags {
  std::string (*make_file)(const xds::BootstrapOptions&);
  xds::BootstrapOptions options;
};

Result<BootstrapFlags> xds_bootstrap_flags(const Arguments& arguments) {
  const Result<Url> listen = listen_url(arguments);
  if (!listen) return listen.error();
  const Url& url = *listen;
  const auto wrong = [](const std::string& what) { return Error{Errc::invalid_argument, what}; };
  const std::string kind = arguments.text("bootstrap");
  if (kind != "grpc" && kind != "envoy") return wrong("--bootstrap is grpc or envoy, not " + kind);
  if (url.port == 0 || is_wildcard_host(url.host)) {
    return wrong(
        "--bootstrap needs the address at which clients reach the bridge as --listen, not " +
        url.address());
  }
  if (arguments.has("trusted-ca-file") && !arguments.has("client-cert")) {
    return wrong("with --trusted-ca-file, a client needs --client-cert and --client-key");
  }
  std::array<char, 256> host{};
  ::gethostname(host.data(), host.size() - 1);
  const xds::BootstrapOptions options{
      .bridge = {url.host, url.port},
      .node = arguments.text("id").empty() ? host.data() : arguments.text("id"),
      .zone = arguments.text("zone"),
      .has_tls = arguments.has("cert-file") || arguments.has("client-cacert") ||
                 arguments.has("client-cert"),
      .ca_file = arguments.text("client-cacert"),
      .certificate_file = arguments.text("client-cert"),
      .key_file = arguments.text("client-key")};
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

int run_xds(const Invocation& invocation) {
  const Arguments& arguments = invocation.arguments;
  if (!arguments.has("bootstrap")) return run_bridge(arguments, xds_flags(arguments), xds::serve);
  const Result<BootstrapFlags> flags = xds_bootstrap_flags(arguments);
  return flags ? print(flags->make_file(flags->options)) : fail(flags.error());
}

constexpr VerbRow kXdsRows[] = {
    {{.name = "xds",
      .summary = "serve the services to Envoy and to gRPC clients",
      .details = kXdsDetails,
      .example = "  conclave xds --listen 10.0.0.2:18000 --listen-metrics 10.0.0.2:18001\n"
                 "  conclave xds --listen 10.0.0.2:18000 --bootstrap grpc --zone rack-1",
      .flags = kXdsFlags},
     run_xds},
};

}  // namespace

std::span<const VerbRow> xds_verbs() {
  return kXdsRows;
}

}  // namespace conclave::cli
