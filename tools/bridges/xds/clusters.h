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

// What Envoy gets for the services that have an instance: a cluster for each, and the routes by
// which the Host header chooses among them.
//
// Envoy speaks one protocol to a whole cluster. That is HTTP/2 if most of the instances that get
// requests have the metadata protocol=grpc or protocol=http2, so that one mislabelled instance does
// not break the others.
//
// Pure.
class Clusters {
 public:
  // Returns whether the service's cluster has come, gone or changed.
  bool show(const std::string& service, const ServiceView& view);

  bool has(const std::string& service) const { return clusters_.contains(service); }
  std::size_t size() const { return clusters_.size(); }
  const Encoded& all();
  const Encoded& host_routes();
  // For the operator.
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
