#pragma once

#include <optional>
#include <stop_token>

#include "conclave/http/monitoring.h"
#include "conclave/registry/directory.h"
#include "conclave/xds/server.h"

namespace conclave::xds {

struct ServeOptions {
  XdsOptions server{};
  std::optional<Url> metrics_url{};
  DirectoryOptions directory{};
  http::OperatorLog log{};
};

// Runs the whole bridge until a stop is requested. Errors: those of XdsServer, http::Server and
// http::DirectorySource.
Result<void> serve(Store& store, const ServeOptions& options, const std::stop_token& stop);

}  // namespace conclave::xds
