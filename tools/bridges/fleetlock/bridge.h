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

// The longest that a request may wait for a permit. Some clients time out after 25 s.
inline constexpr std::chrono::seconds kLongPollMax(20);

struct ServeOptions {
  std::vector<std::string> groups{};  // the reboot groups to serve; other groups are refused
  Duration long_poll = kLongPollMax;
  http::ServerOptions listener{};
  http::OperatorLog log{};  // the log of each permit that is granted or released
};

// Returns true for a valid FleetLock group name, which consists of letters, digits, "." and "-".
bool is_group(std::string_view name);

// Runs the bridge until a stop is requested. Returns any error of http::Server.
Result<void> serve(Store& store, const ServeOptions& options, const std::stop_token& stop);

}  // namespace conclave::fleetlock
