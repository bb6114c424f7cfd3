#pragma once

#include <optional>
#include <stop_token>

#include "conclave/dns/zone.h"
#include "conclave/http/monitoring.h"
#include "conclave/registry/directory.h"

namespace conclave::dns {

struct ServeOptions {
  DnsOptions zone{};  // the DNS zone's settings; serve() fills in own_addresses from `listen`
  HostPort listen{};
  std::optional<Url> metrics_url{};
  DirectoryOptions directory{};
  http::OperatorLog log{};
};

// Runs the bridge until it is stopped, or DnsServer, http::Server or http::DirectorySource fails.
Result<void> serve(Store& store, const ServeOptions& options, const std::stop_token& stop);

}  // namespace conclave::dns
