#include <chrono>
#include <string>
#include <utility>

#include "conclave/cli/verbs/directory_flags.h"
#include "conclave/cli/verbs/serving.h"
#include "conclave/cli/verbs/verb_table.h"
#include "conclave/dns/bridge.h"

namespace conclave::cli {
namespace {

// Parses the address to listen on. Port 0 is allowed: the system then chooses one.
Result<HostPort> listen_address(std::string text) {
  const bool any_port = text.ends_with(":0");
  if (any_port) text.back() = '1';
  Result<HostPort> at = parse_host_port(text);
  if (!at) return Error{Errc::invalid_argument, "--listen: " + at.error().message};
  if (any_port) at->port = 0;
  return at;
}

Result<dns::ServeOptions> dns_flags(const Arguments& arguments) {
  dns::DnsOptions options;
  options.domain = arguments.text("domain");
  options.zone = arguments.text("zone");
  options.name_servers = arguments.list("name-server");
  options.has_aliases_for_all = arguments.is_set("cname-always");
  options.udp_bytes_max = arguments.number("max-udp-size");
  const auto ttl = std::chrono::duration_cast<std::chrono::seconds>(arguments.duration("ttl"));
  if (ttl != arguments.duration("ttl") || ttl > std::chrono::hours(24)) {
    return Error{Errc::invalid_argument, "--ttl must be in whole seconds, and 24h at most"};
  }
  options.ttl_seconds = static_cast<std::uint32_t>(ttl.count());
  if (Result<void> good = options.check(); !good) return good.error();
  const Result<HostPort> at = listen_address(arguments.text("listen"));
  if (!at) return at.error();
  const Result<std::optional<Url>> metrics = metrics_url(arguments);
  if (!metrics) return metrics.error();
  return dns::ServeOptions{std::move(options), *at, *metrics, directory_options(arguments),
                           operator_log(arguments)};
}

}  // namespace

int run_dns(const Invocation& invocation) {
  return run_bridge(invocation.arguments, dns_flags(invocation.arguments), dns::serve);
}

}  // namespace conclave::cli
