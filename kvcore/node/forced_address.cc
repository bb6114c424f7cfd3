#include "conclave/node/forced_address.h"

#include <algorithm>

#include "conclave/base/os/resolver.h"
#include "conclave/base/os/this_machine.h"
#include "conclave/base/text/address_spelling.h"
#include "conclave/base/text/display.h"
#include "conclave/base/text/url.h"
#include "conclave/node/identity.h"
#include "conclave/replica/membership/forced_member.h"

namespace conclave::server {
namespace {

using replica::Reach;

std::vector<std::string> ips_of(const Url& url) {
  std::vector<std::string> ips;
  for (const SocketAddress& each :
       resolve_host(url.host, url.port).value_or(std::vector<SocketAddress>())) {
    ips.push_back(each.ip());
  }
  return ips;
}

bool listens_at(const NodeOptions& options, const std::string& ip, std::uint16_t port) {
  return std::ranges::any_of(options.listen_peer_urls, [&](const std::string& text) {
    const Result<Url> url = parse_url(text);
    return url && url->port == port &&
           (is_wildcard_host(url->host) || std::ranges::count(ips_of(*url), ip) > 0);
  });
}

replica::PeerAddress address_of(const NodeOptions& options, const std::vector<std::string>& urls) {
  replica::PeerAddress address{urls};
  const std::vector<InterfaceAddress> own =
      interface_addresses().value_or(std::vector<InterfaceAddress>());
  for (const std::string& text : urls) {
    const Result<Url> url = parse_url(text);
    if (!url) continue;
    for (const std::string& ip : ips_of(*url)) {
      const bool is_local = is_loopback(ip);
      const auto is_it = [&ip](const InterfaceAddress& each) { return each.address.ip() == ip; };
      if (!listens_at(options, ip, url->port) || (!is_local && std::ranges::none_of(own, is_it)))
        continue;
      address.reach =
          std::max(address.reach, is_local ? Reach::from_this_host : Reach::from_others);
    }
  }
  return address;
}

}  // namespace

bool leads_here(const NodeOptions& options, const std::vector<std::string>& urls) {
  return address_of(options, urls).reach != Reach::elsewhere;
}

std::vector<std::string> choose_peer_urls(const NodeOptions& options,
                                          const replica::Member& stored) {
  const replica::PeerAddress former = address_of(options, stored.peer_urls);
  const replica::PeerAddress told = address_of(options, options.peer_urls);
  const bool is_first = stored.id == founder_id(options, options.peer_urls);
  const replica::PeerAddress& chosen =
      replica::takes_told_address(former, told, is_first) ? told : former;
  if (!options.notice) return chosen.urls;
  if (!are_same_addresses(former.urls, told.urls)) {
    options.notice("--force-new-cluster: the stored peer address is " +
                   conclave::joined(former.urls, ",") + ", and --initial-advertise-peer-urls is " +
                   conclave::joined(told.urls, ",") + "; this member has " +
                   conclave::joined(chosen.urls, ",") + " from now on");
  }
  if (chosen.reach == Reach::elsewhere && !options.listen_peer_urls.empty()) {
    options.notice("--force-new-cluster: the peer address " + conclave::joined(chosen.urls, ",") +
                   " does not seem to lead to this process. Unless NAT or a proxy brings it here, "
                   "correct it with conclave member update before you add a member");
  }
  return chosen.urls;
}

}  // namespace conclave::server
