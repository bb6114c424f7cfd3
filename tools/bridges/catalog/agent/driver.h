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
  // For services that name no address. Empty: the machine's IPv4 address, if it has only one.
  std::string host{};
  std::string token{};  // empty: none is needed
  std::chrono::milliseconds ttl{10'000};
  // How long the answer to a deregistration or to maintenance waits after the store has it.
  std::chrono::milliseconds drain{};
};

// Runs an Agent on a thread of its own, with real files, probes and registrations.
//
// The destructor withdraws nothing. The instances stay until their lease ends, so that a successor
// can take them over without a gap.
//
// Thread-safe. The store and the log must outlive it.
class AgentDriver {
 public:
  // Returns at once, also while the store is unreachable. Errors: io: the directory cannot be used,
  // or another process uses it; invalid_argument.
  static Result<std::unique_ptr<AgentDriver>> start(Store& store, const AgentOptions& options,
                                                    const http::OperatorLog& log);
  virtual ~AgentDriver() = default;

  // Runs the task on the agent's thread, unless the driver is destroyed first.
  virtual void post(std::function<void(Agent& agent, Instant now)> task) = 0;
  virtual void add_metrics(MetricsText& text) const = 0;
};

}  // namespace conclave::catalog
