#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <utility>

#include "conclave/catalog/agent/driver.h"
#include "conclave/http/refusal_log.h"
#include "conclave/http/server.h"
#include "conclave/registry/directory_view.h"

namespace conclave::catalog {

// Passes HTTP requests to the agent, and decides when to send the responses.
//
// The response to a write waits until the bridge's view of the registry includes the write. So a
// client can read its own writes, and does not exit before gateways can see that it deregistered.
// The wait lasts at most 2 s, and is skipped while the cluster is unreachable.
//
// Use it only on the server's thread. To shut down, stop the server, destroy the driver, and then
// destroy the server.
class AgentFront {
 public:
  AgentFront(AgentDriver& driver, const http::Server& server, AgentOptions options,
             const http::OperatorLog& log)
      : driver_(driver), server_(server), options_(std::move(options)), refusals_(log.warn) {}

  // Returns false if the request is not for the agent. The caller must then pass it to the catalog.
  bool handle(const http::Request& request, const http::Reply& reply);
  void show(std::shared_ptr<const DirectoryView> view, bool is_cut_off);

 private:
  struct Waiter {
    Instance instance;
    http::Reply reply;
  };

  bool handle_before_view(const http::Request& request, const http::Reply& reply);
  void await(Waiter waiter);
  bool is_shown(const Instance& instance) const;
  void release(const Waiter& waiter) const;

  AgentDriver& driver_;
  const http::Server& server_;
  AgentOptions options_;
  http::RefusalLog refusals_;
  std::shared_ptr<const DirectoryView> view_;  // the registry's latest state, or null if unread
  bool is_cut_off_ = true;
  std::map<std::uint64_t, Waiter> waiters_;
  std::uint64_t last_waiter_ = 0;
};

}  // namespace conclave::catalog
