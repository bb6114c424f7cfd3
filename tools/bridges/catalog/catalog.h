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

// The answers to all queries for one view of the registry, and their indexes. Pure; not
// thread-safe.
//
// A new view costs what its changed services cost. The JSON of an instance is written when it is
// first asked for, and shared by all answers until the instance changes.
//
// An answer's index is that of the view in which its instances last changed. A view's is twice its
// revision, so bridges that run side by side understand each other's. The first view has one more:
// a client then reads again after a restart, since the former process may have shown `missing`
// instances at the same revision. Within a process indexes only rise, also after a restore.
class Catalog {
 public:
  explicit Catalog(CatalogOptions options) : options_(std::move(options)) {}

  // Returns the services whose instances differ.
  std::vector<std::string> show(std::shared_ptr<const DirectoryView> view);
  bool has_view() const { return index_ > 0; }

  // These need a view.
  std::uint64_t index_of(const Query& query) const;
  // Whether the client has the present answer, and is to wait for another.
  bool is_current(const Query& query) const;
  http::Response answer(const Query& query);

  const CatalogOptions& options() const { return options_; }

 private:
  struct Row {
    InstancePointer known;
    std::uint64_t index = 0;
    std::array<std::string, kInstanceRoutes> entries{};  // after a comma; empty: not written yet
  };
  using Rows = std::vector<std::shared_ptr<Row>>;  // by id
  // The bodies of the last few different queries.
  using Bodies = std::vector<std::pair<Query, std::shared_ptr<const http::Body>>>;
  struct Service {
    std::shared_ptr<const Rows> rows = std::make_shared<const Rows>();
    std::shared_ptr<const std::string> entry{};  // in the list of services, after a comma
    std::uint64_t index = 0;
    Bodies bodies{};
  };

  // Returns whether its instances differ.
  bool show_service(const std::string& name, std::uint64_t index);
  std::shared_ptr<const http::Body> body_of(const Query& query);
  void append_instances(const Service& service, const Query& query, http::Body& body) const;
  // For the list of services; nullptr: the query selects none of the rows.
  static std::shared_ptr<const std::string> entry_of(const std::string& name, const Rows& rows,
                                                     const Query& query);

  CatalogOptions options_;
  std::shared_ptr<const DirectoryView> view_ = std::make_shared<const DirectoryView>(
      0, DirectoryView::Services(), std::vector<std::string>());
  std::map<std::string, Service> services_;
  Bodies bodies_;            // of queries about all services
  std::uint64_t index_ = 0;  // of the view
  std::uint64_t instances_index_ = 0;
  std::uint64_t removal_index_ = 0;  // for every service that is not there
};

}  // namespace conclave::catalog
