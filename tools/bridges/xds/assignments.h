#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/registry/directory_view.h"
#include "conclave/xds/messages.h"

namespace conclave::xds {

// A host name whose address is to be looked up.
struct Lookup {
  std::string host;
  bool is_first = false;  // clients may be waiting for it
};

// The endpoints of the services that clients follow. A client rejects a whole assignment for one
// fault, so only what every client takes gets into it:
//
//   the instance                              in the assignment
//   gets no requests                          is left out
//   has a host name                           has its address; is left out while there is none
//   has an IPv6 address with a scope          is left out
//   has the address of another one            counts once, with the higher weight
//
// Pure.
class Assignments {
 public:
  using Endpoints = std::shared_ptr<const std::vector<Endpoint>>;

  // Follows the service from now on, if it did not. Returns whether its endpoints have changed.
  bool show(const std::string& service, std::shared_ptr<const ServiceView> instances);
  void forget(const std::string& service);

  // These four take a service that is followed.
  const Endpoints& endpoints(const std::string& service) const {
    return services_.at(service).endpoints;
  }
  // It has no endpoints, but the first lookup of a host name has not ended.
  bool is_pending(const std::string& service) const { return services_.at(service).is_pending; }
  // For a client in `zone`. Encoded once for all that get the same.
  const Encoded& encoded(const std::string& service, const std::string& zone, bool has_metadata,
                         bool stays_near);
  // The same with metadata, and with those of `held` that have left marked as unhealthy. If `held`
  // is null, the client may hold any instance of the service. Returns null if none has left.
  const Encoded* with_leaving(const std::string& service, const std::string& zone,
                              const Endpoints& held, bool stays_near);

  // Each is to be answered by on_lookup(), once or more often.
  std::vector<Lookup> take_lookups(Instant now);
  // Only not_found takes an address away. Returns the services that have to be sent again.
  std::vector<std::string> on_lookup(Instant now, const std::string& host,
                                     const Result<std::string>& ip);
  // For the operator.
  std::vector<std::string> take_warnings() { return std::exchange(warnings_, {}); }

 private:
  struct Service {
    std::shared_ptr<const ServiceView> instances{};
    Endpoints endpoints = std::make_shared<const std::vector<Endpoint>>();
    std::set<std::string> zones{};
    std::set<std::string> hosts{};
    bool is_pending = false;
    // Both by the zone that is preferred, and by the last arguments of their function.
    std::map<std::tuple<std::string, bool, bool>, Encoded> encoded{};
    std::map<std::tuple<std::string, Endpoints, bool>, Encoded> with_leaving{};
  };
  struct Host {
    std::optional<std::string> ip{};  // nullopt: not known yet; empty: it has none
    std::set<std::string> services{};
    Instant due{};
  };

  bool rebuild(const std::string& name, Service& service);
  std::vector<Endpoint> addresses_of(const ServiceView& view) const;

  std::map<std::string, Service> services_;
  std::map<std::string, Host> hosts_;  // each is in new_hosts_, in due_, or being looked up
  std::vector<std::string> new_hosts_;
  std::set<std::pair<Instant, std::string>> due_;
  std::vector<std::string> warnings_;
};

}  // namespace conclave::xds
