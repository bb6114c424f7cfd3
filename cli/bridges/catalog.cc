#include <string_view>
#include <utility>

#include "conclave/catalog/bridge.h"
#include "conclave/cli/verbs/directory_flags.h"
#include "conclave/cli/verbs/serving.h"
#include "conclave/cli/verbs/verb_table.h"

namespace conclave::cli {
namespace {

Result<catalog::ServeOptions> catalog_flags(const Arguments& arguments) {
  if (arguments.text("datacenter").empty()) {
    return Error{Errc::invalid_argument, "--datacenter must not be empty"};
  }
  Result<http::ServerOptions> listener = listener_options(arguments);
  if (!listener) return listener.error();
  return catalog::ServeOptions{{arguments.text("datacenter"), arguments.is_set("traefik-weights")},
                               *std::move(listener),
                               directory_options(arguments),
                               operator_log(arguments)};
}

int run_catalog(const Invocation& invocation) {
  return run_bridge(invocation.arguments, catalog_flags(invocation.arguments), catalog::serve);
}

constexpr Flag kCatalogFlags[] = {
    {.name = "listen",
     .kind = FlagKind::text,
     .fallback = "127.0.0.1:8500",
     .help = "HOST:PORT to serve on",
     .input = InputKind::word},
    {.name = "datacenter",
     .kind = FlagKind::text,
     .fallback = "dc1",
     .help = "the name of the one datacenter",
     .input = InputKind::name},
    {.name = "traefik-weights",
     .help = "add the tags from which Traefik takes weights; old versions refuse them"},
    kCopyFlag,
    kKeepMissingFlag,
    kCertFileFlag,
    kKeyFileFlag,
    kTrustedCaFileFlag,
    {.name = "quiet", .letter = 'q', .help = "print nothing but errors"},
};

constexpr std::string_view kCatalogDetails =
    "Shows the services to programs that follow Consul's catalog, such as Traefik, APISIX, Fabio\n"
    "and Prometheus. "
    "The API is read-only, and has neither Consul's keys nor its mesh. It serves:\n"
    "  /v1/health/service/SERVICE    the instances with their check\n"
    "  /v1/catalog/service/SERVICE   the instances, healthy or not\n"
    "  /v1/health/checks/SERVICE, /v1/health/state/STATE   the checks\n"
    "  /v1/catalog/services          the names with their tags\n"
    "  /v1/catalog/datacenters, /v1/agent/self, /v1/status/leader\n"
    "  /http_sd, /http_sd/SERVICE    targets for Prometheus's http_sd_configs\n"
    "  /health, /metrics             of this process\n"
    "Lists take ?passing, ?tag=TAG and ?node-meta=zone:ZONE. With ?index=N the answer waits for a\n"
    "change, for ?wait=5m at most (up to 10m). ?filter is refused.\n"
    "\n"
    "An instance's check passes while it gets requests, and is critical otherwise. Its node is\n"
    "its host. Its zone and version are in Meta, beside its metadata.\n"
    "\n"
    "Until the registry has been read, the answer is 503. While the cluster is unreachable, the\n"
    "last answers stay, and a line on stderr says how old they are.";

constexpr VerbRow kCatalogRows[] = {
    {{.name = "catalog",
      .summary = "show the services as Consul's catalog, and to Prometheus",
      .details = kCatalogDetails,
      .example = "  conclave catalog --listen 127.0.0.1:8500 --copy /var/lib/conclave-catalog\n"
                 "  curl 'http://127.0.0.1:8500/v1/health/service/web?passing'",
      .flags = kCatalogFlags},
     run_catalog},
};

}  // namespace

std::span<const VerbRow> catalog_verbs() {
  return kCatalogRows;
}

}  // namespace conclave::cli
