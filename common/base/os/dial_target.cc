#include "conclave/base/os/dial_target.h"

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <utility>

#include <netdb.h>

#include "conclave/base/os/signal_mask.h"

namespace conclave {
namespace {

// Retry a lookup after this long. If a name was briefly missing, the old lookup may still hang.
constexpr Duration kLookupTimeout = std::chrono::seconds(2);

bool has_chosen_resolver() {
  // The library never changes the environment. NOLINTNEXTLINE(concurrency-mt-unsafe)
  const char* const choice = std::getenv("GRPC_DNS_RESOLVER");
  return choice != nullptr && *choice != '\0';
}

Error lookup_failure(const std::string& host, const std::string& cause) {
  return {Errc::unavailable, "DNS resolution failed for " + host + ": " + cause};
}

// A gRPC target has one address family, so in a mixed list, IPv4 addresses are mapped to IPv6.
std::string target_of_addresses(const std::vector<SocketAddress>& addresses) {
  const bool has_ipv6 = std::ranges::count(addresses, AF_INET6, &SocketAddress::family) > 0;
  std::string list;
  for (const SocketAddress& address : addresses) {
    std::string ip = address.ip();
    if (const auto zone = ip.find('%'); zone != std::string::npos) ip.insert(zone + 1, "25");
    if (has_ipv6) ip.insert(0, address.family() == AF_INET ? "%5B::ffff:" : "%5B").append("%5D");
    list.append(list.empty() ? "" : ",").append(ip + ":" + std::to_string(address.port()));
  }
  return (has_ipv6 ? "ipv6:///" : "ipv4:///") + list;
}

}  // namespace

DialTarget::DialTarget(std::string host, std::uint16_t port)
    : host_(std::move(host)),
      is_name_(!host_.empty() && !resolve_host(host_, port, AI_NUMERICHOST)),
      is_left_to_grpc_(!is_name_ || has_chosen_resolver()),
      target_(by_name(host_, port)),
      lookups_(port) {
  if (!is_left_to_grpc_) target_ = lookup_failure(host_, "the name servers have not answered");
}

std::string DialTarget::by_name(const std::string& host, std::uint16_t port) {
  const bool is_ipv6 = host.contains(':');
  return "dns:///" + (is_ipv6 ? "%5B" + host + "%5D" : host) + ":" + std::to_string(port);
}

void DialTarget::refresh(Duration pause, bool needs_ips) {
  (void)get();
  const Instant now = BootClock::now();
  if (!is_name_ || (is_left_to_grpc_ && !needs_ips)) return;
  if (now < asked_at_ + (is_looking_up() ? kLookupTimeout : pause)) return;
  asked_at_ = now;
  const ScopedSignalMask blocked;  // the lookup's thread inherits the mask
  lookups_.ask(host_);
}

const Result<std::string>& DialTarget::get() {
  for (const HostLookups::Answer& response : lookups_.take_responses()) {
    if (response.addresses) {
      ips_.clear();
      for (const SocketAddress& address : *response.addresses) ips_.push_back(address.ip());
      if (!is_left_to_grpc_) target_ = target_of_addresses(*response.addresses);
    } else if (!target_) {
      target_ = lookup_failure(host_, response.addresses.error().message);
    }
  }
  return target_;
}

std::string address_in_turn(std::vector<std::string> ips, std::uint64_t turn) {
  // An endpoint cannot name an address with an interface, such as "fe80::1%eth0".
  std::erase_if(ips, [](const std::string& ip) { return ip.contains('%'); });
  if (ips.size() < 2) return "";
  std::ranges::sort(ips);
  return ips[turn % ips.size()];
}

}  // namespace conclave
