#include "conclave/registry/own_origin.h"

#include <algorithm>

#include "conclave/base/os/fingerprint.h"
#include "conclave/base/os/resolver.h"
#include "conclave/registry/host_match.h"
#include "conclave/registry/host_override.h"

namespace conclave::registry {

Origin own_origin(const Instance& instance) {
  const auto external = instance.metadata.find("external");
  if (external != instance.metadata.end() && external->second == "true") return {};
  const std::string host = machine_of(instance);
  const auto has_it = [&host](const InterfaceAddress& own) {
    return canonical_host(own.address.ip()) == host;
  };
  const Result<std::vector<InterfaceAddress>> interfaces = interface_addresses();
  // The loopback interface lists one address, and answers for its whole network.
  return {.fingerprint = own_fingerprint(),
          .has_address = host.starts_with("127.") || host == "localhost" ||
                         (interfaces && std::ranges::any_of(*interfaces, has_it))};
}

}  // namespace conclave::registry
