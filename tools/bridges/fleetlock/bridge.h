#pragma once

#include <chrono>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/http/monitoring.h"
#include "conclave/http/server.h"
#include "conclave/store/store.h"

namespace conclave::fleetlock {

// With the time for the store's answers, it stays below the 25 s that some clients wait.
inline constexpr std::chrono::seconds kLongPollMax(20);

struct ServeOptions {
  std::vector<std::string> groups{};  // that are served
  Duration long_poll = kLongPollMax;
  http::ServerOptions listener{};
  http::OperatorLog log{};  // is informed of each permit that is given or given back
};

// Whether the protocol allows this name: letters, digits, "." and "-".
bool is_group(std::string_view name);

// Runs the whole bridge until a stop is requested. Errors: those of http::Server.
Result<void> serve(Store& store, const ServeOptions& options, const std::stop_token& stop);

}  // namespace conclave::fleetlock
