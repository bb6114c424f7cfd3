#pragma once

#include <optional>
#include <stop_token>

#include "conclave/http/monitoring.h"
#include "conclave/registry/directory.h"

namespace conclave::xds {

struct ServeOptions {
  http::ServerOptions listener{};  // its limits do not apply
  std::optional<Url> metrics_url{};
  DirectoryOptions directory{};
  http::OperatorLog log{};
};

// Serves Ads (ads.h) with gRPC's library until a stop is requested. Connections are refused until
// the registry has been read, so that clients keep what they have or go to another bridge.
//
// Errors: io, naming the address or the TLS file; those of http::DirectorySource.
Result<void> serve(Store& store, const ServeOptions& options, const std::stop_token& stop);

}  // namespace conclave::xds
