#pragma once

#include <optional>
#include <stop_token>

#include "conclave/dns/zone.h"
#include "conclave/http/monitoring.h"
#include "conclave/registry/directory.h"

namespace conclave::dns {

struct ServeOptions {
  DnsOptions zone{};  // its own_addresses follow from `listen`
  HostPort listen{};
  std::optional<Url> metrics_url{};
  DirectoryOptions directory{};
  http::OperatorLog log{};
};

// Runs the whole bridge until a stop is requested. Errors: those of DnsServer, http::Server and
// http::DirectorySource.
Result<void> serve(Store& store, const ServeOptions& options, const std::stop_token& stop);

}  // namespace conclave::dns
