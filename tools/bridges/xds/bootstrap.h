#pragma once

#include <string>
#include <vector>

#include "conclave/registry/instance.h"

namespace conclave::xds {

struct BootstrapOptions {
  std::vector<HostPort> bridges{};         // where the client reaches them; at least one
  HostPort listener{"127.0.0.1", 10'000};  // of Envoy; its host is an IP address
  std::string node{};
  std::string zone{};  // empty: none
  bool has_tls = false;
  // Paths on the client's host. Without `ca_file` it trusts the system's authorities.
  std::string ca_file{};
  std::string certificate_file{};
  std::string key_file{};
};

// The file that GRPC_XDS_BOOTSTRAP names. Pure.
std::string grpc_bootstrap(const BootstrapOptions& options);
// A file for `envoy -c`, with one listener that passes each request to the service that its Host
// header names. Its clusters and routes come from the bridge. Pure.
std::string envoy_bootstrap(const BootstrapOptions& options);

}  // namespace conclave::xds
