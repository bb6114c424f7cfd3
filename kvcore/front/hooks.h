#pragma once

#include <functional>
#include <string>

#include "conclave/api/rpc.pb.h"

namespace conclave::front {

// Callbacks from the front to the program that embeds it. Each may be empty. They must not block,
// and may be called on any thread for as long as the request handler answers calls.
struct Hooks {
  // Returns extra lines for the /metrics page.
  std::function<std::string()> metrics{};
  // Receives a rate-limited log message when new connections are delayed or closed for lack of
  // resources, or when the front closes a connection because its client misbehaves.
  std::function<void(const std::string& text)> on_shortage{};
  // May add warnings and further fields to the response of Status.
  std::function<void(etcdserverpb::StatusResponse& status)> describe{};
};

}  // namespace conclave::front
