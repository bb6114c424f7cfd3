#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>

#include "conclave/catalog/catalog.h"
#include "conclave/http/monitoring.h"
#include "conclave/http/server.h"
#include "conclave/registry/directory.h"

namespace conclave::catalog {

// Serves a Catalog over HTTP, and keeps the blocking queries until their answer changes.
//
// Threads: every call on the server's thread. Stop the server before destroying this.
class Bridge {
 public:
  explicit Bridge(CatalogOptions options) : catalog_(std::move(options)) {}

  // Before the first view the answer is 503, on which gateways keep what they have.
  void handle(const http::Request& request, const http::Reply& reply);
  // The view may be the same as before.
  void show(std::shared_ptr<const DirectoryView> view, const DirectoryStatus& status);

 private:
  struct Waiter {
    Query query;
    http::Reply reply;
  };
  // The service that it asks about, if only one, and its number. So a change finds its waiters
  // without looking at those of other services.
  using Key = std::pair<std::optional<std::string>, std::uint64_t>;

  void answer(const Query& query, const http::Reply& reply);
  void wake(const std::optional<std::string>& service);

  Catalog catalog_;
  std::map<Key, Waiter> waiters_;
  std::uint64_t last_waiter_ = 0;
  std::optional<std::chrono::milliseconds> absence_;  // of the store
};

struct ServeOptions {
  CatalogOptions catalog{};
  http::ServerOptions listener{};
  DirectoryOptions directory{};
  http::OperatorLog log{};
};

// Runs the whole bridge until a stop is requested. Errors: those of http::Server and of
// http::DirectorySource.
Result<void> serve(Store& store, const ServeOptions& options, const std::stop_token& stop);

}  // namespace conclave::catalog
