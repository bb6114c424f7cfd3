#include <chrono>
#include <string>
#include <string_view>
#include <utility>

#include "conclave/cli/verbs/directory_flags.h"
#include "conclave/cli/verbs/serving.h"
#include "conclave/dns/bridge.h"

namespace conclave::cli {
namespace {

constexpr TextFlag kDomainFlag{"domain", ValueKind::word};
constexpr TextFlag kDnsZoneFlag{"zone", ValueKind::name};
constexpr NumberFlag kMaxUdpSizeFlag{"max-udp-size"};
constexpr ListFlag kNameServerFlag{"name-server"};
constexpr BooleanFlag kCnameAlwaysFlag{"cname-always"};
constexpr BooleanFlag kAbsoluteWeightsFlag{"absolute-weights"};

// Parses the address to listen on. Port 0 is allowed: the system then chooses one.
Result<HostPort> listen_address(std::string text) {
  const bool any_port = text.ends_with(":0");
  if (any_port) text.back() = '1';
  Result<HostPort> at = parse_host_port(text);
  if (!at) return usage_error("--listen: " + at.error().message);
  if (any_port) at->port = 0;
  return at;
}

Result<dns::ServeOptions> dns_flags(const Arguments& arguments) {
  dns::DnsOptions options;
  options.domain = arguments.get(kDomainFlag);
  options.zone = arguments.get(kDnsZoneFlag);
  options.name_servers = arguments.list(kNameServerFlag);
  options.has_aliases_for_all = arguments.get(kCnameAlwaysFlag);
  options.has_absolute_weights = arguments.get(kAbsoluteWeightsFlag);
  options.udp_bytes_max = arguments.get(kMaxUdpSizeFlag);
  const auto ttl = std::chrono::duration_cast<std::chrono::seconds>(arguments.get(kTtlFlag));
  if (ttl != arguments.get(kTtlFlag) || ttl > std::chrono::hours(24)) {
    return usage_error("--ttl must be in whole seconds, and 24h at most");
  }
  options.ttl_seconds = static_cast<std::uint32_t>(ttl.count());
  if (Result<void> good = options.check(); !good) return good.error();
  const Result<HostPort> at = listen_address(arguments.get(kListenFlag));
  if (!at) return at.error();
  const Result<std::optional<Url>> metrics = metrics_url(arguments);
  if (!metrics) return metrics.error();
  return dns::ServeOptions{std::move(options), *at, *metrics, directory_options(arguments),
                           operator_log(arguments)};
}

int run_dns(const Arguments& arguments) {
  return run_bridge(arguments, dns_flags(arguments), dns::serve);
}

constexpr Flag kDnsFlags[] = {
    {kListenFlag, {.fallback = "127.0.0.1:5300", .help = "address for UDP and TCP"}},
    {kDomainFlag,
     {.fallback = "conclave.internal", .help = "domain that contains the names of the services"}},
    {kTtlFlag,
     {.fallback = "2s",
      .help = "how long clients may cache an answer; keep it shorter than the instances' --drain"}},
    {kDnsZoneFlag, {.help = "prefer the instances of this zone, by their priority in SRV records"}},
    {kMaxUdpSizeFlag,
     {.fallback = "8192",
      .help = "longest answer over UDP, in bytes; 1232 if your network drops fragments"}},
    {kNameServerFlag,
     {.help = "names for the NS records, if you delegate the domain (default: ns.DOMAIN, which is "
              "this server)"}},
    {kCnameAlwaysFlag,
     {.help = "give CNAMEs even to resolvers that reach this server by delegation; clients must "
              "then use _SERVICE._tcp for SRV queries"}},
    {kAbsoluteWeightsFlag,
     {.help = "make each SRV weight 256 times the instance's own; for an HAProxy backend that has "
              "several services"}},
    kListenMetricsRow,
    kCopyRow,
    kKeepMissingRow,
    {kQuietFlag, {.letter = 'q', .help = "print nothing but errors"}},
};

constexpr std::string_view kDnsDetails =
    "A DNS server for programs that can find services only by DNS. It answers with the "
    "instances that get requests. A and AAAA records have their addresses. SRV records also "
    "have their ports and weights.\n"
    "  web.conclave.internal         all instances of the service web\n"
    "  _web._tcp.conclave.internal   the same; NXDOMAIN if none gets requests\n"
    "  _web._TAG.conclave.internal   the same for those with a tag\n"
    "  TAG.web.conclave.internal     the instances with this tag\n"
    "  ID.web.conclave.internal      one instance, even while it drains; an id outranks a tag\n"
    "\n"
    "In a name, each character other than a letter or digit becomes \"-\", as in "
    "10-0-0-7-8080.web.conclave.internal. A query for my_app works as well as one for my-app. If "
    "two services such as my-app and my_app get the same name, a query finds the service that is "
    "spelled exactly as in the query. If neither is, it finds the service that came first. An "
    "instance whose address is a host name has a CNAME. A service has a CNAME only if all its "
    "instances do.\n"
    "\n"
    "The server answers only for its domain, and for the host names of instances. "
    "Let your resolver forward that domain. While "
    "the cluster is unreachable, the server gives its last answers, and stderr says how old "
    "they are.\n"
    "\n"
    "The client chooses how long an answer over UDP may be. In HAProxy, set "
    "accepted_payload_size 8192. If not all instances fit, the answer is marked as truncated. "
    "A truncated answer prefers the instances of --zone, and is always the same for the same "
    "client. The weights in SRV records have the ratios of the instances' weights. They are "
    "multiples of 256, because HAProxy divides them by 256.";

constexpr Verb kDnsVerbs[] = {
    {.name = "dns",
     .summary = "answer DNS queries for the services",
     .details = kDnsDetails,
     .example = "  conclave dns --listen 10.0.0.2:53 --domain example.internal\n"
                "  dig -p 5300 @127.0.0.1 web.conclave.internal SRV",
     .flags = kDnsFlags,
     .run = run_dns},
};

}  // namespace

extern constexpr VerbTable kDnsTable = kDnsVerbs;

}  // namespace conclave::cli
