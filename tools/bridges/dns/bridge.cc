#include "conclave/dns/bridge.h"

#include <atomic>
#include <string>

#include "conclave/base/os/random_seed.h"
#include "conclave/base/os/stop.h"
#include "conclave/dns/server.h"
#include "conclave/http/directory_source.h"

namespace conclave::dns {

Result<void> serve(Store& store, const ServeOptions& options, const std::stop_token& stop) {
  Result<DnsServer> server = DnsServer::listen(options.listen);
  if (!server) return server.error();
  std::atomic<std::uint64_t> over_udp_count = 0;
  std::atomic<std::uint64_t> over_tcp_count = 0;
  http::DirectorySource source(options.log, [&](MetricsText& text) {
    text.begin("conclave_dns_queries_total", "counter", "Queries that came.");
    text.add({{"protocol", "udp"}}, static_cast<double>(over_udp_count));
    text.add({{"protocol", "tcp"}}, static_cast<double>(over_tcp_count));
  });
  if (Result<void> good = source.serve_monitor(options.metrics_url); !good) return good;
  if (Result<void> good = source.open(store, options.directory, stop); !good) return good;
  source.set_ready();
  const Url address{"http", options.listen.host, server->port()};
  options.log.inform("answers for " + options.zone.domain + " on " + address.address());
  DnsOptions zone_options = options.zone;
  zone_options.own_addresses = server->addresses();
  DnsZone zone(zone_options, random_seed());
  DirectoryReader reader(source.directory());
  const auto answer = [&](std::string_view query, bool over_udp, std::string_view client) {
    ++(over_udp ? over_udp_count : over_tcp_count);
    zone.show(reader.view(), BootClock::now());
    return zone.answer(query, over_udp, client);
  };
  server->serve(answer, StopEvent(stop).fd(),
                [&source] { return is_cut_off(source.directory().status()); });
  return {};
}

}  // namespace conclave::dns
