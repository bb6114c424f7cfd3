#include "conclave/dns/host_addresses.h"

#include <chrono>
#include <utility>

#include "conclave/base/text/letter_case.h"
#include "conclave/dns/service_records.h"
#include "conclave/registry/host_match.h"

namespace conclave::dns {
namespace {

constexpr std::chrono::seconds kLookupInterval(10);

std::string host_key(std::string_view host) {
  if (host.ends_with('.')) host.remove_suffix(1);
  return lower_cased(std::string(host));
}

bool is_loopback_address(std::string_view bytes) {
  if (bytes.size() == 4) return bytes[0] == 127;
  return bytes == address_bytes("::1") || bytes == address_bytes("::ffff:127.0.0.1");
}

}  // namespace

void HostAddresses::apply(const std::vector<InstanceChange>& changes) {
  const auto count = [this](const InstancePointer& known, int change) {
    if (!known || registry::has_impossible_host(known->instance.address)) return;
    const Result<HostPort> at = parse_host_port(known->instance.address);
    if (at && address_bytes(at->host).empty()) hosts_[host_key(at->host)].instances += change;
  };
  for (const auto& [before, after] : changes) {
    count(before, -1);
    count(after, 1);
  }
}

std::vector<std::string> HostAddresses::take_lookups(Instant now) {
  std::erase_if(hosts_, [now](const auto& one) {
    return one.second.instances == 0 && one.second.due <= now;
  });
  std::vector<std::string> names;
  for (auto& [name, host] : hosts_) {
    if (host.due > now) continue;
    host.due = Instant::max();
    names.push_back(name);
  }
  return names;
}

bool HostAddresses::on_lookup(Instant now, const std::string& host, const Result<std::string>& ip) {
  if (!hosts_.contains(host)) return false;
  Host& known = hosts_.at(host);
  known.due = now + kLookupInterval;
  if (ip || ip.error().code == Errc::not_found) known.address = address_bytes(ip.value_or(""));
  return !std::exchange(known.has_failed, known.address.empty()) && known.has_failed;
}

std::string HostAddresses::address_for(std::string_view host, std::string_view client) const {
  const auto found = hosts_.find(host_key(host));
  if (found == hosts_.end()) return {};
  // Debian maps a host's own name to 127.0.1.1, which is useless to remote clients.
  const std::string& address = found->second.address;
  return is_loopback_address(address) && !is_loopback_address(client) ? "" : address;
}

bool HostAddresses::is_being_looked_up(std::string_view host) const {
  const auto found = hosts_.find(host_key(host));
  return found != hosts_.end() && found->second.due == Instant::max();
}

}  // namespace conclave::dns
