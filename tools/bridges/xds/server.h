#pragma once

#include <optional>
#include <stop_token>

#include "conclave/http/monitoring.h"
#include "conclave/registry/directory.h"

namespace conclave::xds {

struct ServeOptions {
  http::ServerOptions listener{};  // the address and TLS files to use; its `limits` are ignored
  std::optional<Url> metrics_url{};
  DirectoryOptions directory{};
  http::OperatorLog log{};
};

// Serves ADS (ads.h) over gRPC until a stop is requested. Connections are refused until the
// registry has been read, so that clients keep their configuration or use another bridge. Returns
// any error of http::DirectorySource, or an io error that names the failing address or TLS file.
Result<void> serve(Store& store, const ServeOptions& options, const std::stop_token& stop);

}  // namespace conclave::xds
