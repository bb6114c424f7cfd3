#include <random>
#include <string>
#include <utility>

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
  const auto dns_options = options_of(arguments);
  if (!dns_options) return fail(dns_options.error());
  const auto at = listen_address(arguments.text("listen"));
  if (!at) return fail(at.error());
  auto server = DnsServer::listen(*at);
  if (!server) return fail(server.error());
  auto options = client_options(arguments);
  if (!options) return fail(options.error());
  const Signals signals(/*with_command=*/false);
  StopOnSignal stop(signals);
  const int status = [&] {
    auto client = Client::connect(std::move(*options));
    if (!client) return fail(client.error());
    const auto directory = open_patiently(*client, directory_options(arguments), stop.token());
    if (!directory) return stop.token().stop_requested() ? 0 : fail(directory.error());
    const AbsenceWatch absence(*directory);
    if (!arguments.is_set("quiet")) {
      say("answers for " + dns_options->domain + " on " + address_text(*at, server->port()));
    }
    DnsZone zone(*dns_options, std::random_device()());
    DirectoryReader reader(*directory);
    const StopEvent stopped(stop.token());
    server->serve(
        [&](std::string_view query, bool over_udp, std::string_view asker) {
          zone.show(reader.view());
          return zone.answer(query, over_udp, asker);
        },
        stopped.fd());
    return 0;
  }();
  if (const auto signal = stop.finish()) die_by(*signal);
  return status;
}

}  // namespace conclave::cli
