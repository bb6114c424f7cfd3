#pragma once

#include <functional>
#include <string>
#include <vector>

#include "conclave/api/rpc.pb.h"

namespace conclave::front {

// Connects a front with the program around it. Each function may be empty. They are called on any
// thread, for as long as the handler answers calls, and must not block.
struct Hooks {
  // Sentences to add to the response of Status; see api::add_warning().
  std::function<std::vector<std::string>()> warnings{};
  // Lines to add to /metrics.
  std::function<std::string()> metrics{};
  // Gets a sentence for the log, at a limited rate, while new connections wait or are closed for
  // lack of room, and when the front closes a connection because of what its client does.
  std::function<void(const std::string& text)> on_shortage{};
  // May add further fields to the response of Status.
  std::function<void(etcdserverpb::StatusResponse& status)> describe{};
};

}  // namespace conclave::front
