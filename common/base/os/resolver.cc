#include "conclave/base/os/resolver.h"

#include <algorithm>
#include <cstring>
#include <fstream>
#include <iterator>
#include <memory>
#include <sstream>
#include <string_view>
#include <utility>

#include <ifaddrs.h>
#include <net/if.h>
#include <netdb.h>
#include <netinet/in.h>
#include <resolv.h>

namespace conclave {

SocketAddress SocketAddress::of_socket(int fd) {
  SocketAddress own{.size = sizeof(sockaddr_storage)};
  if (::getsockname(fd, reinterpret_cast<sockaddr*>(&own.storage), &own.size) != 0) return {};
  return own;
}

std::string SocketAddress::ip() const {
  char text[NI_MAXHOST];
  return ::getnameinfo(get(), size, text, sizeof(text), nullptr, 0, NI_NUMERICHOST) == 0 ? text
                                                                                         : "";
}

std::uint16_t SocketAddress::port() const {
  return ntohs(family() == AF_INET6 ? reinterpret_cast<const sockaddr_in6&>(storage).sin6_port
                                    : reinterpret_cast<const sockaddr_in&>(storage).sin_port);
}

namespace {

Result<std::vector<SocketAddress>> ask_system(int family, const std::string& host,
                                              std::uint16_t port, int flags) {
  addrinfo hints{};
  hints.ai_family = family;
  // Without a socket type, getaddrinfo() would return each address once per protocol.
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = flags | AI_NUMERICSERV;
  addrinfo* found = nullptr;
  const int error = ::getaddrinfo(host.c_str(), std::to_string(port).c_str(), &hints, &found);
  if (error != 0) {
    // EAI_NODATA means that the name exists but has no address, which is a definite answer too.
    const bool is_response = error == EAI_NONAME || error == EAI_NODATA;
    return Error{is_response ? Errc::not_found : Errc::io, ::gai_strerror(error)};
  }
  const std::unique_ptr<addrinfo, void (*)(addrinfo*)> all(found, ::freeaddrinfo);
  std::vector<SocketAddress> addresses;
  for (const addrinfo* one = all.get(); one != nullptr; one = one->ai_next) {
    // Two lines of /etc/hosts may name one address, and it can be bound only once.
    const auto is_same = [one](const SocketAddress& other) {
      return other.size == one->ai_addrlen &&
             std::memcmp(other.get(), one->ai_addr, other.size) == 0;
    };
    if (std::ranges::any_of(addresses, is_same)) continue;
    SocketAddress& address = addresses.emplace_back();
    address.size = one->ai_addrlen;
    std::memcpy(&address.storage, one->ai_addr, one->ai_addrlen);
  }
  return addresses;
}

// The words that follow `keyword` in the first line that begins with it.
std::vector<std::string> setting_in(const char* path, std::string_view keyword) {
  std::ifstream file(path);
  for (std::string line; std::getline(file, line);) {
    std::ranges::replace(line, ':', ' ');
    std::istringstream words(line);
    if (std::string first; words >> first && first == keyword) {
      return {std::istream_iterator<std::string>(words), {}};
    }
  }
  return {};
}

// glibc reports only what the last source in nsswitch.conf has said. With "files dns myhostname",
// that is "no such name" even if no name server has answered.
bool may_hide_outage() {
  const auto is_dns = [](const std::string& word) { return word == "dns" || word == "resolve"; };
  std::vector<std::string> sources = setting_in("/etc/nsswitch.conf", "hosts");
  std::erase_if(sources, [](const std::string& word) { return word.contains('='); });
  return std::ranges::any_of(sources, is_dns) && !is_dns(sources.back()) &&
         !setting_in("/etc/resolv.conf", "nameserver").empty();
}

// Whether the name servers themselves say that `host` has no address. Returns false if they return
// an address, which means that they have recovered since the failed lookup.
bool name_servers_deny(int family, const std::string& host, int flags) {
  struct __res_state state {};
  if (::res_ninit(&state) != 0) return false;
  const std::unique_ptr<struct __res_state, void (*)(res_state)> closer(&state, ::res_nclose);
  for (const auto& [type, example] : {std::pair(ns_t_a, "0.0.0.0"), std::pair(ns_t_aaaa, "::")}) {
    // The family or AI_ADDRCONFIG may rule out this type of address.
    if (!ask_system(family, example, 0, flags | AI_NUMERICHOST)) continue;
    unsigned char response[NS_PACKETSZ];
    const int size = ::res_nsearch(&state, host.c_str(), ns_c_in, type, response, sizeof(response));
    if (size >= 0 || state.res_h_errno == TRY_AGAIN) return false;
    if (state.res_h_errno != NO_DATA) break;
  }
  return true;
}

Result<std::vector<SocketAddress>> resolve_in_family(int family, const std::string& host,
                                                     std::uint16_t port, int flags) {
  Result<std::vector<SocketAddress>> found = ask_system(family, host, port, flags);
  if (found || found.error().code != Errc::not_found || (flags & AI_NUMERICHOST) != 0) return found;
  if (!may_hide_outage() || name_servers_deny(family, host, flags)) return found;
  return Error{Errc::io, ::gai_strerror(EAI_AGAIN)};
}

}  // namespace

Result<std::vector<SocketAddress>> resolve_host(const std::string& host, std::uint16_t port,
                                                int flags) {
  return resolve_in_family(AF_UNSPEC, host, port, flags);
}

Result<std::vector<SocketAddress>> resolve_ipv4_host(const std::string& host, std::uint16_t port,
                                                     int flags) {
  return resolve_in_family(AF_INET, host, port, flags);
}

Result<std::vector<InterfaceAddress>> interface_addresses() {
  ifaddrs* found = nullptr;
  if (::getifaddrs(&found) != 0) return Error{Errc::io, "cannot list the network interfaces"};
  const std::unique_ptr<ifaddrs, void (*)(ifaddrs*)> all(found, ::freeifaddrs);
  std::vector<InterfaceAddress> addresses;
  for (const ifaddrs* one = all.get(); one != nullptr; one = one->ifa_next) {
    const int family = one->ifa_addr != nullptr ? one->ifa_addr->sa_family : AF_UNSPEC;
    if (family != AF_INET && family != AF_INET6) continue;
    InterfaceAddress& own = addresses.emplace_back();
    own.is_up = (one->ifa_flags & IFF_UP) != 0;
    own.is_on_loopback = (one->ifa_flags & IFF_LOOPBACK) != 0;
    own.address.size = family == AF_INET ? sizeof(sockaddr_in) : sizeof(sockaddr_in6);
    std::memcpy(&own.address.storage, one->ifa_addr, own.address.size);
  }
  return addresses;
}

}  // namespace conclave
