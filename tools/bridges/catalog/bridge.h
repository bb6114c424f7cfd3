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
  std::optional<AgentOptions> agent{};  // the agent's settings, or nullopt for a read-only catalog
};

// Runs the bridge until it is stopped, or its server, DirectorySource or AgentDriver fails.
Result<void> serve(Store& store, const ServeOptions& options, const std::stop_token& stop);

}  // namespace conclave::catalog
