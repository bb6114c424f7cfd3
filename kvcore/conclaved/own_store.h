#pragma once

#include <algorithm>
#include <span>
#include <string>

#include "conclave/base/os/this_machine.h"
#include "conclave/base/text/address_spelling.h"
#include "conclave/base/text/url.h"
#include "conclave/client/endpoint.h"

namespace conclave::server {

// Returns true if the proxy's upstream `store` is its own `listener`. The proxy would then forward
// a request to itself until memory is full. Host names are not resolved, so some loops are missed.
// `own` lists this host's addresses.
inline bool reaches(const client::Endpoint& store, const Url& listener,
                    std::span<const std::string> own) {
  if (!store.socket_path.empty() || store.port != listener.port) return false;
  const std::string target = normalized_host(store.host);
  const std::string bound = normalized_host(listener.host);
  const auto address_of = [](const std::string& host) {
    return host == "localhost" || is_wildcard_host(host) ? "127.0.0.1" : host;
  };
  if (address_of(target) == address_of(bound)) return true;
  // gRPC tries both 127.0.0.1 and ::1 for "localhost".
  if (target == "localhost") return bound == "::1";
  // A listener on "::" accepts IPv4 and IPv6, but a listener on "0.0.0.0" accepts only IPv4.
  const bool is_ipv6 = target.find(':') != std::string::npos;
  if (!is_wildcard_host(bound) || (is_ipv6 && bound != "::")) return false;
  return is_loopback(target) || std::ranges::count(own, target) > 0;
}

}  // namespace conclave::server
