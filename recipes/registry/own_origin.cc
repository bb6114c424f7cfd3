#include "conclave/registry/own_origin.h"

#include <algorithm>

#include "conclave/base/os/host_identity.h"
#include "conclave/base/os/resolver.h"
#include "conclave/registry/host_match.h"
#include "conclave/registry/host_override.h"

namespace conclave::registry {

bool is_own_host(const std::string& host) {
  const auto has_it = [&host](const InterfaceAddress& own) {
    return canonical_host(own.address.ip()) == host;
  };
  const Result<std::vector<InterfaceAddress>> interfaces = interface_addresses();
  return is_loopback(host) || (interfaces && std::ranges::any_of(*interfaces, has_it));
}

Origin own_origin(const Instance& instance) {
  const auto external = instance.metadata.find("external");
  if (external != instance.metadata.end() && external->second == "true") return {};
  return {own_fingerprint(), is_own_host(host_of(instance)), own_host_name()};
}

}  // namespace conclave::registry
