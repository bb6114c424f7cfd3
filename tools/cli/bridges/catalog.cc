#include <algorithm>
#include <csignal>
#include <string>
#include <string_view>
#include <utility>

#include "conclave/base/os/this_machine.h"
#include "conclave/base/text/text.h"
#include "conclave/base/text/utf8.h"
#include "conclave/catalog/bridge.h"
#include "conclave/cli/args/secrets.h"
#include "conclave/cli/verbs/directory_flags.h"
#include "conclave/cli/verbs/serving.h"
#include "conclave/registry/host_match.h"

namespace conclave::cli {
namespace {

constexpr TextFlag kDatacenterFlag{"datacenter", ValueKind::name};
constexpr BooleanFlag kTraefikWeightsFlag{"traefik-weights"};
constexpr TextFlag kAgentFlag{"agent", ValueKind::path};
constexpr TextFlag kAgentTokenFileFlag{"agent-token-file", ValueKind::path};
constexpr TextFlag kAdvertiseFlag{"advertise", ValueKind::word};
constexpr DurationFlag kCatalogDrainFlag{"drain"};

Result<catalog::AgentOptions> agent_flags(const Arguments& arguments, const Url& listen) {
  catalog::AgentOptions options{.directory = arguments.get(kAgentFlag),
                                .ttl = arguments.get(kTtlFlag),
                                .drain = arguments.get(kCatalogDrainFlag)};
  if (options.directory.empty()) return usage_error("--agent names no directory");
  if (arguments.has(kAdvertiseFlag)) {
    const Result<std::string> host = registry::checked_host(arguments.get(kAdvertiseFlag));
    if (!host) return usage_error("--advertise: " + host.error().message);
    if (is_wildcard_host(*host)) return usage_error("--advertise: clients cannot reach " + *host);
    options.host = *host;
  }
  if (!arguments.has(kAgentTokenFileFlag)) {
    if (is_loopback(listen.host)) return options;
    return usage_error("--agent needs --agent-token-file to listen on " + listen.host +
                       ", because whoever reaches the port could register a backend");
  }
  const Result<std::string> token = read_password_file(arguments.get(kAgentTokenFileFlag));
  if (!token) return token.error();
  options.token = trimmed(*token);
  if (options.token.empty() || std::ranges::any_of(options.token, is_ascii_control)) {
    return usage_error("--agent-token-file must have one line, which is the token");
  }
  return options;
}

Result<catalog::ServeOptions> catalog_flags(const Arguments& arguments) {
  if (arguments.get(kDatacenterFlag).empty()) {
    return usage_error("--datacenter must not be empty");
  }
  Result<http::ServerOptions> listener = listener_options(arguments);
  if (!listener) return listener.error();
  catalog::ServeOptions options{
      {arguments.get(kDatacenterFlag), arguments.get(kTraefikWeightsFlag)},
      *std::move(listener),
      directory_options(arguments),
      operator_log(arguments)};
  if (!arguments.has(kAgentFlag)) return options;
  const Result<catalog::AgentOptions> agent = agent_flags(arguments, options.listener.url);
  if (!agent) return agent.error();
  options.agent = *agent;
  if (options.directory.copy.empty()) options.directory.copy = agent->directory / "registry";
  return options;
}

int run_catalog(const Arguments& arguments) {
  // Ignore SIGHUP. Scripts send it to reload Consul's agent, and we have nothing to reload.
  if (arguments.has(kAgentFlag)) std::signal(SIGHUP, SIG_IGN);
  return run_bridge(arguments, catalog_flags(arguments), catalog::serve);
}

constexpr Flag kCatalogFlags[] = {
    listen_row("127.0.0.1:8500"),
    {kDatacenterFlag, {.fallback = "dc1", .help = "the datacenter name to report"}},
    {kTraefikWeightsFlag,
     {.help = "pass the weights to Traefik as tags; old versions of Traefik refuse these tags"}},
    {kAgentFlag,
     {.help = "let applications register themselves, as with Consul's agent, and keep their "
              "registrations in this directory"}},
    {kAgentTokenFileFlag,
     {.help = "file with the token that applications must send; needed unless --listen is loopback",
      .needs = "agent"}},
    {kAdvertiseFlag,
     {.help = "the host of an application that names no address (default: this machine's IPv4 "
              "address, if it has only one)",
      .needs = "agent"}},
    {kCatalogDrainFlag,
     {.fallback = "3s",
      .help = "how long an application that deregisters or enters maintenance waits for the "
              "answer, so that it finishes its requests",
      .needs = "agent"}},
    {kTtlFlag,
     {.fallback = "10",
      .help = "if the agent stops, its instances are removed after this time",
      .needs = "agent"}},
    kCopyRow,
    kKeepMissingRow,
    kCertFileRow,
    kKeyFileRow,
    kTrustedCaFileRow,
    kTrustNetworkRow,
    {kQuietFlag, {.letter = 'q', .help = "print nothing but errors"}},
};

constexpr std::string_view kCatalogDetails =
    "Shows the services to programs that follow Consul's catalog, such as Traefik, APISIX, "
    "Fabio and Prometheus. Without --agent, the API is read-only. It has neither Consul's keys nor "
    "its mesh. "
    "It serves:\n"
    "  /v1/health/service/SERVICE    the instances with their check\n"
    "  /v1/catalog/service/SERVICE   the instances, healthy or not\n"
    "  /v1/health/checks/SERVICE, /v1/health/state/STATE   the checks\n"
    "  /v1/catalog/services          the names with their tags\n"
    "  /v1/catalog/nodes, /v1/catalog/node/HOST\n"
    "  /v1/catalog/datacenters, /v1/agent/self, /v1/status/leader\n"
    "  /http_sd, /http_sd/SERVICE    targets for Prometheus's http_sd_configs\n"
    "  /health, /metrics             the health and metrics of this adapter\n"
    "\n"
    "To narrow a list, add ?passing, ?tag=TAG or ?node-meta=zone:ZONE. ?filter is not "
    "supported. With ?index=N, the request waits for a change. ?wait limits that wait, which "
    "is 5m by default and at most 10m.\n"
    "\n"
    "An instance's check is reported as passing while the instance gets requests, and "
    "otherwise as critical. The field Node has the instance's host. The field Meta has its "
    "zone, version and metadata.\n"
    "\n"
    "With --agent, it also serves these paths below /v1/agent/, and runs the HTTP, TCP, gRPC and "
    "TTL checks that applications register:\n"
    "  service/register, service/deregister/ID, service/maintenance/ID\n"
    "  check/register, check/deregister/ID, check/{pass,warn,fail,update}/ID\n"
    "  services, service/ID, checks\n"
    "\n"
    "Until the registry has been read, the answer is 503. While the cluster is unreachable, "
    "the last answers stay, and a line on stderr says how old they are.";

constexpr Verb kCatalogRows[] = {
    {.name = "catalog",
     .summary = "show the services as Consul's catalog, and to Prometheus",
     .details = kCatalogDetails,
     .example = "  conclave catalog\n"
                "  curl 'http://127.0.0.1:8500/v1/health/service/web?passing'",
     .flags = kCatalogFlags,
     .run = run_catalog},
};

}  // namespace

extern constexpr VerbTable kCatalogTable = kCatalogRows;

}  // namespace conclave::cli
