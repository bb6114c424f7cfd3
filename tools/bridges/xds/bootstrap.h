#pragma once

#include <string>
#include <vector>

#include "conclave/registry/instance.h"

namespace conclave::xds {

struct BootstrapOptions {
  std::vector<HostPort> bridges{};         // the addresses of the bridges; must not be empty
  HostPort listener{"127.0.0.1", 10'000};  // the IP address and port on which Envoy listens
  std::string node{};
  std::string zone{};  // the client's availability zone, or empty if it has none
  bool has_tls = false;
  // These are paths on the client's host. Without `ca_file`, the client trusts the system's CAs.
  std::string ca_file{};
  std::string certificate_file{};
  std::string key_file{};
};

// Returns the content of the file that GRPC_XDS_BOOTSTRAP points to. The function is pure.
std::string grpc_bootstrap(const BootstrapOptions& options);
// Returns a configuration for `envoy -c`, which gets its clusters and routes from the bridge. Its
// listener routes each request to the service named in the Host header. The function is pure.
std::string envoy_bootstrap(const BootstrapOptions& options);

}  // namespace conclave::xds
