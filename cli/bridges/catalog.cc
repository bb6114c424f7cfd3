#include <string_view>
#include <utility>

#include "conclave/catalog/bridge.h"
#include "conclave/cli/verbs/directory_flags.h"
#include "conclave/cli/verbs/serving.h"

namespace conclave::cli {
namespace {

Result<catalog::ServeOptions> catalog_flags(const Arguments& arguments) {
  if (arguments.text("datacenter").empty()) {
    return usage_error("--datacenter must not be empty");
  }
  Result<http::ServerOptions> listener = listener_options(arguments);
  if (!listener) return listener.error();
  return catalog::ServeOptions{{arguments.text("datacenter"), arguments.is_set("traefik-weights")},
                               *std::move(listener),
                               directory_options(arguments),
                               operator_log(arguments)};
}

int run_catalog(const Arguments& arguments) {
  return run_bridge(arguments, catalog_flags(arguments), catalog::serve);
}

constexpr Flag kCatalogFlags[] = {
    listen_flag("127.0.0.1:8500"),
    {.name = "datacenter",
     .kind = ValueKind::name,
     .fallback = "dc1",
     .help = "the datacenter name to report"},
    {.name = "traefik-weights",
     .help = "pass the weights to Traefik as tags; old versions of Traefik refuse these tags"},
    kCopyFlag,
    kKeepMissingFlag,
    kCertFileFlag,
    kKeyFileFlag,
    kTrustedCaFileFlag,
    {.name = "quiet", .letter = 'q', .help = "print nothing but errors"},
};

constexpr std::string_view kCatalogDetails =
    "Shows the services to programs that follow Consul's catalog, such as Traefik, APISIX, "
    "Fabio and Prometheus. The API is read-only, and has neither Consul's keys nor its mesh. "
    "It serves:\n"
    "  /v1/health/service/SERVICE    the instances with their check\n"
    "  /v1/catalog/service/SERVICE   the instances, healthy or not\n"
    "  /v1/health/checks/SERVICE, /v1/health/state/STATE   the checks\n"
    "  /v1/catalog/services          the names with their tags\n"
    "  /v1/catalog/datacenters, /v1/agent/self, /v1/status/leader\n"
    "  /http_sd, /http_sd/SERVICE    targets for Prometheus's http_sd_configs\n"
    "  /health, /metrics             the health and metrics of this bridge\n"
    "\n"
    "To narrow a list, add ?passing, ?tag=TAG or ?node-meta=zone:ZONE. ?filter is not "
    "supported. With ?index=N, the request waits for a change. ?wait limits that wait, which "
    "is 5m by default and at most 10m.\n"
    "\n"
    "An instance's check is reported as passing while the instance gets requests, and "
    "otherwise as critical. The field Node has the instance's host. The field Meta has its "
    "zone, version and metadata.\n"
    "\n"
    "Until the registry has been read, the answer is 503. While the cluster is unreachable, "
    "the last answers stay, and a line on stderr says how old they are.";

constexpr Verb kCatalogRows[] = {
    {.name = "catalog",
     .summary = "show the services as Consul's catalog, and to Prometheus",
     .details = kCatalogDetails,
     .example = "  conclave catalog --listen 127.0.0.1:8500 --copy /var/lib/conclave-catalog\n"
                "  curl 'http://127.0.0.1:8500/v1/health/service/web?passing'",
     .flags = kCatalogFlags,
     .run = run_catalog},
};

}  // namespace

std::span<const Verb> catalog_verbs() {
  return kCatalogRows;
}

}  // namespace conclave::cli
