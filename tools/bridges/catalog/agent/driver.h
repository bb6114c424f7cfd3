#pragma once

#include <chrono>
#include <filesystem>
#include <functional>
#include <memory>
#include <string>

#include "conclave/base/clock.h"
#include "conclave/base/metrics.h"
#include "conclave/base/result.h"
#include "conclave/catalog/agent/agent.h"
#include "conclave/http/monitoring.h"
#include "conclave/store/store.h"

namespace conclave::catalog {

struct AgentOptions {
  std::filesystem::path directory{};
  // The host for services that give no address. The default is the machine's only IPv4 address.
  std::string host{};
  std::string token{};  // the token that clients must send, or empty if none is required
  std::chrono::milliseconds ttl{10'000};
  // An extra delay before the agent responds to a deregistration or a maintenance request.
  std::chrono::milliseconds drain{};
};

// Runs an Agent on a thread of its own, with real files, probes and registrations.
//
// The destructor leaves the instances in the registry until their lease expires, so that a
// restarted agent can take them over without a gap.
//
// The class is thread-safe. The store and the log must outlive it.
class AgentDriver {
 public:
  // Starts the agent without waiting for the store. Errors: invalid_argument; io if the directory
  // cannot be used or another process is using it.
  static Result<std::unique_ptr<AgentDriver>> start(Store& store, const AgentOptions& options,
                                                    const http::OperatorLog& log);
  virtual ~AgentDriver() = default;

  // Runs the task on the agent's thread, unless the driver is destroyed first.
  virtual void post(std::function<void(Agent& agent, Instant now)> task) = 0;
  virtual void add_metrics(MetricsText& text) const = 0;
};

}  // namespace conclave::catalog
