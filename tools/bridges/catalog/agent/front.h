#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "conclave/catalog/agent/driver.h"
#include "conclave/http/refusal_log.h"
#include "conclave/http/server.h"
#include "conclave/registry/directory_view.h"

namespace conclave::catalog {

// Passes requests to the agent, and decides when their answers are sent.
//
// The answer to a change waits until this catalog shows the change, so that a client reads what it
// has written, and does not stop serving before gateways can know. It waits for 2 s at most, and
// not at all while the store is unreachable.
//
// Threads: the server's. Lifetime: destroy the driver before the server, and stop the server first.
class AgentFront {
 public:
  AgentFront(AgentDriver& driver, const http::Server& server, AgentOptions options,
             const http::OperatorLog& log)
      : driver_(driver), server_(server), options_(std::move(options)), log_(log) {}

  // Returns false if the request is one for the catalog.
  bool handle(const http::Request& request, const http::Reply& reply);
  void show(std::shared_ptr<const DirectoryView> view, bool is_cut_off);

 private:
  struct Waiter {
    Instance instance;
    http::Reply reply;
  };

  bool handle_before_view(const http::Request& request, const http::Reply& reply);
  void warn_of_weights(const DirectoryView& view);
  void await(Waiter waiter);
  bool is_shown(const Instance& instance) const;
  void release(const Waiter& waiter) const;

  AgentDriver& driver_;
  const http::Server& server_;
  AgentOptions options_;
  const http::OperatorLog& log_;
  http::RefusalLog refusals_{log_.warn};
  std::set<std::string> own_services_;         // that have registered here, until the warning
  std::shared_ptr<const DirectoryView> view_;  // nullptr: there is none yet
  bool is_cut_off_ = true;
  std::map<std::uint64_t, Waiter> waiters_;
  std::uint64_t last_waiter_ = 0;
};

}  // namespace conclave::catalog
