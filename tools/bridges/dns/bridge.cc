#include "conclave/dns/bridge.h"

#include <atomic>
#include <chrono>
#include <mutex>
#include <stop_token>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "conclave/base/os/file.h"
#include "conclave/base/os/host_lookups.h"
#include "conclave/base/os/random_seed.h"
#include "conclave/base/os/resources.h"
#include "conclave/base/os/stop.h"
#include "conclave/base/text/format.h"
#include "conclave/dns/server.h"
#include "conclave/http/directory_source.h"
#include "conclave/http/refusal_log.h"

namespace conclave::dns {
namespace {

// Updates `zone`, which `mutex` guards, until a stop is requested. Requests a stop on `starting`
// once the first host names have been looked up.
void look_up_hosts(const Directory& directory, DnsZone& zone, std::mutex& mutex,
                   const http::OperatorLog& log, std::stop_source& starting,
                   const std::stop_token& stop) {
  HostLookups lookups;
  auto seen = std::make_shared<const DirectoryView>(0, DirectoryView::Services(),
                                                    std::vector<std::string>());
  do {
    const auto before = std::exchange(seen, directory.view());
    const std::vector<InstanceChange> news = changes(*before, *seen);
    std::vector<std::string> lost;
    std::unique_lock lock(mutex);
    // Update the zone even without queries, so that it sees which service claimed a name first.
    zone.show(directory.view(), BootClock::now());
    zone.hosts().apply(news);
    for (const HostLookups::Answer& one : lookups.take_responses()) {
      if (zone.hosts().on_lookup(one.at, one.host, one.lowest_ip())) lost.push_back(one.host);
    }
    const std::vector<std::string> due = zone.hosts().take_lookups(BootClock::now());
    lock.unlock();
    for (const std::string& host : due) lookups.ask(host);
    if (!lookups.is_busy()) starting.request_stop();
    for (const std::string& host : lost) {
      log.warn("finds no address for " + host + ", so instances at that name may get no requests");
    }
  } while (sleep_for(std::chrono::milliseconds(lookups.is_busy() ? 10 : 100), stop));
}

}  // namespace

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
  options.log.inform(formatted("answers for {} on {}", options.zone.domain, address.address()));
  DnsOptions zone_options = options.zone;
  zone_options.own_addresses = server->addresses();
  const std::string& host = options.listen.host;
  zone_options.may_ask_itself =
      server->port() == 53 &&
      (host == "0.0.0.0" || host == "::" ||
       read_file("/etc/resolv.conf").value_or("").find(host) != std::string::npos);
  http::RefusalLog refusals(options.log.warn);
  zone_options.on_refused = [&](const std::string& name) {
    refusals.add(BootClock::now(), "a query for " + name,
                 formatted("no such address is known in .{}, and --domain is {}",
                           name.substr(name.rfind('.') + 1), options.zone.domain));
  };
  zone_options.on_clash = options.log.warn;
  DnsZone zone(zone_options, random_seed());
  std::mutex mutex;  // for the zone
  std::stop_source starting;
  const std::jthread finder([&](const std::stop_token& end) {
    look_up_hosts(source.directory(), zone, mutex, options.log, starting, end);
  });
  sleep_for(std::chrono::seconds(1), starting.get_token());
  DirectoryReader reader(source.directory());
  const auto answer = [&](std::string_view query, bool over_udp, std::string_view client) {
    ++(over_udp ? over_udp_count : over_tcp_count);
    const std::lock_guard lock(mutex);
    zone.show(reader.view(), BootClock::now());
    return zone.answer(query, over_udp, client);
  };
  server->serve(answer, needed_descriptor(StopEvent(stop).fd()),
                [&source] { return is_cut_off(source.directory().status()); });
  return {};
}

}  // namespace conclave::dns
