#include <atomic>
#include <random>
#include <string>
#include <utility>

#include "conclave/cli/bridges/monitoring_port.h"
#include "conclave/cli/exit_status.h"
#include "conclave/cli/registry/followed_directory.h"
#include "conclave/cli/signals.h"
#include "conclave/cli/verbs/verb_table.h"
#include "conclave/dns/server.h"
#include "conclave/dns/zone.h"

namespace conclave::cli {
namespace {

using dns::DnsOptions;
using dns::DnsServer;
using dns::DnsZone;

Result<DnsOptions> options_of(const Arguments& arguments) {
  DnsOptions options;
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
  return options;
}

// Parses the address to listen on. Port 0 is allowed: the system then chooses one.
Result<HostPort> listen_address(std::string text) {
  const bool any_port = text.ends_with(":0");
  if (any_port) text.back() = '1';
  Result<HostPort> at = parse_host_port(text);
  if (!at) return Error{Errc::invalid_argument, "--listen: " + at.error().message};
  if (any_port) at->port = 0;
  return at;
}

std::string address_text(const HostPort& at, std::uint16_t port) {
  const bool v6 = at.host.find(':') != std::string::npos;
  return (v6 ? "[" + at.host + "]" : at.host) + ":" + std::to_string(port);
}

}  // namespace

int run_dns(const Invocation& invocation) {
  const Arguments& arguments = invocation.arguments;
  auto dns_options = options_of(arguments);
  if (!dns_options) return fail(dns_options.error());
  const auto at = listen_address(arguments.text("listen"));
  if (!at) return fail(at.error());
  auto server = DnsServer::listen(*at);
  if (!server) return fail(server.error());
  dns_options->own_addresses = server->addresses();
  return run_serving(arguments, [&](Client& client, const std::stop_token& stop) {
    DirectoryMonitor monitor;
    std::atomic<std::uint64_t> over_udp_count = 0;
    std::atomic<std::uint64_t> over_tcp_count = 0;
    const auto pages = serve_monitoring(arguments, monitor.monitor([&](MetricsText& text) {
      text.begin("conclave_dns_queries_total", "counter", "Queries that came.");
      text.add({{"protocol", "udp"}}, static_cast<double>(over_udp_count));
      text.add({{"protocol", "tcp"}}, static_cast<double>(over_tcp_count));
    }));
    if (!pages) return fail(pages.error());
    const auto directory = open_patiently(client, directory_options(arguments), stop);
    if (!directory) return stop.stop_requested() ? 0 : fail(directory.error());
    const std::shared_ptr<void> shown = monitor.show(*directory);
    const AbsenceWatch absence(*directory);
    if (!arguments.is_set("quiet")) {
      say("answers for " + dns_options->domain + " on " + address_text(*at, server->port()));
    }
    DnsZone zone(*dns_options, std::random_device()());
    DirectoryReader reader(*directory);
    const StopEvent stopped(stop);
    server->serve(
        [&](std::string_view query, bool over_udp, std::string_view asker) {
          ++(over_udp ? over_udp_count : over_tcp_count);
          zone.show(reader.view());
          return zone.answer(query, over_udp, asker);
        },
        stopped.fd());
    return 0;
  });
}

}  // namespace conclave::cli
