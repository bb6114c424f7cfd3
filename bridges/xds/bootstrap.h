#pragma once

#include <string>

#include "conclave/registry/instance.h"

namespace conclave::xds {

struct BootstrapOptions {
  HostPort bridge{};  // where the client reaches it
  std::string node{};
  std::string zone{};  // empty: none
  bool has_tls = false;
  // Paths on the client's machine. Without `ca_file` it trusts the system's authorities.
  std::string ca_file{};
  std::string certificate_file{};
  std::string key_file{};
};

// The file that GRPC_XDS_BOOTSTRAP names. Pure.
std::string grpc_bootstrap(const BootstrapOptions& options);
// A file for `envoy -c`, with one listener on loopback that passes each request to the service
// that its Host header names. Pure.
std::string envoy_bootstrap(const BootstrapOptions& options);

}  // namespace conclave::xds
