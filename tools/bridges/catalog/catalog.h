#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "conclave/catalog/entries.h"
#include "conclave/catalog/query.h"
#include "conclave/http/message.h"
#include "conclave/registry/directory_view.h"

namespace conclave::catalog {

// Answers Consul's catalog queries from one view of the registry. The class is pure and not
// thread-safe.
//
// A new view causes work only for the services that changed. An instance's JSON is generated on
// first use, and all responses share it until the instance changes.
//
// Each view has an index, which is twice its store revision, so all bridges agree on indexes. A
// response's X-Consul-Index is the index of the view in which its instances last changed. After a
// restart, the first view's index is one higher, so that clients read again: the previous process
// may have listed `missing` instances at the same revision. Within a process, indexes never
// decrease, even if the store is restored from a backup.
class Catalog {
 public:
  explicit Catalog(CatalogOptions options) : options_(std::move(options)) {}

  // Switches to `view`, and returns the names of the services whose instances changed.
  std::vector<std::string> show(std::shared_ptr<const DirectoryView> view);
  bool has_view() const { return index_ > 0; }

  // Call index_of(), is_current() and answer() only if has_view() is true.
  std::uint64_t index_of(const Query& query) const;
  // Returns true if the client already has the current response, so its query must wait.
  bool is_current(const Query& query) const;
  http::Response answer(const Query& query);

  const CatalogOptions& options() const { return options_; }

 private:
  struct Row {
    InstancePointer known;
    std::uint64_t index = 0;
    // The instance's JSON for each route, with a leading comma. Each entry is built on first use.
    std::array<std::string, kInstanceRoutes> entries{};
  };
  using Rows = std::vector<std::shared_ptr<Row>>;  // a service's instances, sorted by id
  // A cache of the response bodies for the last few distinct queries.
  using Bodies = std::vector<std::pair<Query, std::shared_ptr<const http::Body>>>;
  struct Service {
    std::shared_ptr<const Rows> rows = std::make_shared<const Rows>();
    // The service's JSON in /v1/catalog/services, with a leading comma.
    std::shared_ptr<const std::string> entry{};
    std::uint64_t index = 0;
    Bodies bodies{};
  };

  // Updates one service from view_, and returns true if its instances changed.
  bool show_service(const std::string& name, std::uint64_t index);
  std::shared_ptr<const http::Body> body_of(const Query& query);
  void append_instances(const Service& service, const Query& query, http::Body& body) const;
  // Returns the service's JSON for /v1/catalog/services, or nullptr if the query selects no row.
  static std::shared_ptr<const std::string> entry_of(const std::string& name, const Rows& rows,
                                                     const Query& query);

  CatalogOptions options_;
  std::shared_ptr<const DirectoryView> view_ = std::make_shared<const DirectoryView>(
      0, DirectoryView::Services(), std::vector<std::string>());
  std::map<std::string, Service> services_;
  Bodies bodies_;  // cached responses to queries about all services
  std::uint64_t index_ = 0;
  std::uint64_t instances_index_ = 0;
  std::uint64_t removal_index_ = 0;  // the X-Consul-Index for a service that has no instances
};

}  // namespace conclave::catalog
