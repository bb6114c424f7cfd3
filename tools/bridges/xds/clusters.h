#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "conclave/registry/directory_view.h"
#include "conclave/xds/messages.h"

namespace conclave::xds {

// Builds an Envoy cluster for each service that has an instance, and the routes that select a
// cluster by Host header.
//
// Envoy uses one protocol for a whole cluster. HTTP/2 is chosen if most available instances have
// the metadata protocol=grpc or protocol=http2, so that one mislabelled instance does not break the
// others. The class is pure.
class Clusters {
 public:
  // Updates the service's cluster. Returns true if the cluster was added, removed or changed.
  bool show(const std::string& service, const ServiceView& view);

  bool has(const std::string& service) const { return clusters_.contains(service); }
  std::size_t size() const { return clusters_.size(); }
  const Encoded& all();
  const Encoded& host_routes();
  std::vector<std::string> take_warnings() { return std::exchange(warnings_, {}); }

 private:
  struct Cluster {
    bool is_http2 = false;
    bool is_mixed = false;
    Encoded encoded{};
  };

  std::map<std::string, Cluster> clusters_;
  std::optional<Encoded> all_;
  std::optional<Encoded> host_routes_;
  std::vector<std::string> warnings_;
};

}  // namespace conclave::xds
