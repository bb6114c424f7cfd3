#include "conclave/xds/assignments.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <tuple>

#include "conclave/base/text/address_spelling.h"
#include "conclave/base/text/numbers.h"
#include "conclave/base/text/url.h"
#include "conclave/base/text/utf8.h"

namespace conclave::xds {
namespace {

constexpr Duration kLookupInterval = std::chrono::seconds(10);

// Returns the IP address in canonical form, or "" if `host` is not an IP address.
std::string canonical_ip(const std::string& host) {
  if (host == "localhost" || !is_bindable_host(host)) return {};
  const std::string ip = normalized_host(host);
  const bool is_mapped = ip.starts_with("::ffff:") && ip.contains('.');
  return is_mapped ? ip.substr(ip.rfind(':') + 1) : ip;
}

// Cheaper than parse_host_port(); a directory shows only valid addresses.
HostPort split_address(std::string_view address) {
  const std::size_t colon = address.rfind(':');
  const bool is_v6 = address.starts_with('[');
  return {std::string(is_v6 ? address.substr(1, colon - 2) : address.substr(0, colon)),
          leading_integer<std::uint16_t>(address.substr(colon + 1))};
}

std::tuple<const std::string&, const std::uint16_t&> address_of_endpoint(const Endpoint& one) {
  return std::tie(one.ip, one.port);
}

void merge_equal_addresses(std::vector<Endpoint>& endpoints) {
  std::ranges::sort(endpoints, std::greater());
  const auto twice = std::ranges::unique(endpoints, {}, address_of_endpoint);
  endpoints.erase(twice.begin(), twice.end());
}

}  // namespace

bool Assignments::show(const std::string& service, std::shared_ptr<const ServiceView> instances) {
  Service& followed = services_[service];
  if (followed.instances == instances) return false;
  followed.instances = std::move(instances);
  return rebuild(service, followed);
}

void Assignments::forget(const std::string& service) {
  for (const std::string& host : services_.at(service).hosts) {
    hosts_.at(host).services.erase(service);
  }
  services_.erase(service);
}

bool Assignments::rebuild(const std::string& name, Service& service) {
  for (const std::string& host : std::exchange(service.hosts, {})) {
    hosts_.at(host).services.erase(name);
  }
  std::vector<Endpoint> endpoints;
  endpoints.reserve(service.instances->available().size());
  bool awaits_lookup = false;
  for (const InstancePointer& known : service.instances->available()) {
    const Instance& instance = known->instance;
    const HostPort at = split_address(instance.address);
    std::string ip = canonical_ip(at.host);
    if (ip.empty() && !instance.address.starts_with('[')) {
      const auto [host, is_new] = hosts_.try_emplace(at.host);
      if (is_new) new_hosts_.push_back(at.host);
      host->second.services.insert(name);
      service.hosts.insert(at.host);
      awaits_lookup = awaits_lookup || !host->second.ip;
      ip = canonical_ip(host->second.ip.value_or(""));
    }
    if (ip.empty()) continue;
    endpoints.push_back({std::move(ip), at.port, static_cast<std::uint32_t>(instance.weight),
                         as_utf8(instance.zone), encode_metadata(instance)});
  }
  merge_equal_addresses(endpoints);
  const bool was_pending = std::exchange(service.is_pending, awaits_lookup && endpoints.empty());
  service.with_leaving.clear();
  if (endpoints == *service.endpoints) return was_pending && !service.is_pending;
  service.endpoints = std::make_shared<const std::vector<Endpoint>>(std::move(endpoints));
  service.encoded.clear();
  service.zones.clear();
  for (const Endpoint& one : *service.endpoints) service.zones.insert(one.zone);
  return true;
}

const Encoded& Assignments::encoded(const std::string& service, const std::string& zone,
                                    bool has_metadata, bool stays_near) {
  Service& followed = services_.at(service);
  const std::string near = followed.zones.contains(zone) ? zone : "";
  const auto [at, is_new] = followed.encoded.try_emplace({near, has_metadata, stays_near});
  if (is_new) {
    at->second = Encoded::of(
        encode_assignment(service, {*followed.endpoints, near, has_metadata, {}, stays_near}));
  }
  return at->second;
}

const Encoded* Assignments::with_leaving(const std::string& service, const std::string& zone,
                                         const Endpoints& held, bool stays_near) {
  Service& followed = services_.at(service);
  if (held == followed.endpoints) return nullptr;
  const std::string near = followed.zones.contains(zone) ? zone : "";
  const auto [at, is_new] = followed.with_leaving.try_emplace({near, held, stays_near});
  if (is_new) {
    const auto all = held ? std::vector<Endpoint>() : addresses_of(*followed.instances);
    std::vector<Endpoint> leaving;
    std::ranges::set_difference(held ? *held : all, *followed.endpoints,
                                std::back_inserter(leaving), std::greater(), address_of_endpoint,
                                address_of_endpoint);
    if (!leaving.empty()) {
      at->second = Encoded::of(
          encode_assignment(service, {*followed.endpoints, near, true, leaving, stays_near}));
    }
  }
  return at->second.bytes.empty() ? nullptr : &at->second;
}

// Returns the known addresses of all instances, including those that get no requests.
std::vector<Endpoint> Assignments::addresses_of(const ServiceView& view) const {
  std::vector<Endpoint> endpoints;
  for (const InstancePointer& known : view.instances()) {
    const HostPort at = split_address(known->instance.address);
    const auto host = hosts_.find(at.host);
    std::string ip = canonical_ip(host == hosts_.end() ? at.host : host->second.ip.value_or(""));
    if (!ip.empty()) endpoints.push_back({.ip = std::move(ip), .port = at.port});
  }
  merge_equal_addresses(endpoints);
  return endpoints;
}

std::vector<Lookup> Assignments::take_lookups(Instant now) {
  std::vector<Lookup> lookups;
  lookups.reserve(new_hosts_.size());
  for (std::string& host : std::exchange(new_hosts_, {})) {
    lookups.push_back({std::move(host), true});
  }
  while (!due_.empty() && due_.begin()->first <= now) {
    std::string host = std::move(due_.extract(due_.begin()).value().second);
    if (hosts_.at(host).services.empty()) {
      hosts_.erase(host);
    } else {
      lookups.push_back({std::move(host), false});
    }
  }
  return lookups;
}

std::vector<std::string> Assignments::on_lookup(Instant now, const std::string& host,
                                                const Result<std::string>& ip) {
  if (!hosts_.contains(host)) return {};
  Host& known = hosts_.at(host);
  due_.erase({std::exchange(known.due, now + kLookupInterval), host});
  due_.emplace(known.due, host);
  if (!ip && ip.error().code != Errc::not_found && known.ip) return {};
  const std::string found = ip ? *ip : "";
  if (std::exchange(known.ip, found) == found) return {};
  if (!ip) warnings_.push_back("instances at " + host + " are left out: " + ip.error().message);
  std::vector<std::string> changed(known.services.begin(), known.services.end());
  std::erase_if(changed,
                [this](const std::string& name) { return !rebuild(name, services_.at(name)); });
  return changed;
}

}  // namespace conclave::xds
