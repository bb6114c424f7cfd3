#pragma once

#include <algorithm>
#include <span>
#include <string>

#include <strings.h>

#include "conclave/base/text/url.h"
#include "conclave/client/endpoint.h"

namespace conclave::server {

inline constexpr const char* kProxyListensThere =
    "the proxy itself listens there; see --listen-client-urls";

// A proxy that is its own store passes one request on for ever, until memory is full. This knows
// only the cases that need no resolver. `own`: the addresses of this machine, if they are known.
inline bool reaches(const client::Endpoint& store, const Url& listener,
                    std::span<const std::string> own = {}) {
  if (!store.socket_path.empty() || store.port != listener.port) return false;
  const auto is_localhost = [](const std::string& host) {
    return ::strcasecmp(host.c_str(), "localhost") == 0;
  };
  const auto address_of = [&](const std::string& host) {
    return is_localhost(host) || is_wildcard_host(host) ? "127.0.0.1" : host;
  };
  if (address_of(store.host) == address_of(listener.host)) return true;
  // gRPC tries both loopback addresses for this name.
  if (is_localhost(store.host)) return listener.host == "::1";
  // "::" takes both families, "0.0.0.0" only its own.
  const bool is_ipv6 = store.host.find(':') != std::string::npos;
  if (!is_wildcard_host(listener.host) || (is_ipv6 && listener.host != "::")) return false;
  const bool is_loopback =
      store.host == "::1" || (store.host.starts_with("127.") &&
                              store.host.find_first_not_of("0123456789.") == std::string::npos);
  return is_loopback || std::ranges::count(own, store.host) > 0;
}

}  // namespace conclave::server
