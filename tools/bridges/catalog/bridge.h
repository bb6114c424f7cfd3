#pragma once

#include <optional>
#include <stop_token>

#include "conclave/catalog/agent/driver.h"
#include "conclave/catalog/entries.h"
#include "conclave/http/monitoring.h"
#include "conclave/http/server.h"
#include "conclave/registry/directory.h"

namespace conclave::catalog {

struct ServeOptions {
  CatalogOptions catalog{};
  http::ServerOptions listener{};
  DirectoryOptions directory{};
  http::OperatorLog log{};
  std::optional<AgentOptions> agent{};  // nullopt: the catalog is read-only
};

// Runs the whole bridge until a stop is requested. Errors: those of http::Server, of
// http::DirectorySource and of AgentDriver.
Result<void> serve(Store& store, const ServeOptions& options, const std::stop_token& stop);

}  // namespace conclave::catalog
