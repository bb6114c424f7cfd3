#include "conclave/runner/permit/own_address.h"

#include <algorithm>
#include <array>

#include <netdb.h>

#include "conclave/base/os/resolver.h"
#include "conclave/registry/host_match.h"
#include "conclave/session/queue.h"

namespace conclave::runner {
namespace {

std::string numeric_host_of(const SocketAddress& address) {
  std::array<char, NI_MAXHOST> text{};
  ::getnameinfo(address.get(), address.size, text.data(), text.size(), nullptr, 0, NI_NUMERICHOST);
  const std::string host = text.data();
  return host.substr(0, host.find('%'));
}

}  // namespace

bool is_foreign_host(const std::string& host) {
  if (host == registry::canonical_host(HolderInfo::of_this_process("").host)) return false;
  const Result<std::vector<InterfaceAddress>> interfaces = interface_addresses();
  if (!interfaces) return false;
  const Result<std::vector<SocketAddress>> addresses = resolve_host(host, 0);
  if (!addresses) return addresses.error().code == Errc::not_found;
  return std::ranges::none_of(*addresses, [&interfaces](const SocketAddress& address) {
    const std::string wanted = numeric_host_of(address);
    const auto has_it = [&wanted](const InterfaceAddress& own) {
      return numeric_host_of(own.address) == wanted;
    };
    // The loopback interface lists one address, and answers for its whole network.
    return wanted.starts_with("127.") || std::ranges::any_of(*interfaces, has_it);
  });
}

}  // namespace conclave::runner
