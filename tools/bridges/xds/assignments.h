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

struct Lookup {
  std::string host;
  bool is_first = false;  // true if this is the host's first lookup, so clients may be waiting
};

// Builds the endpoint assignments of the services that clients subscribe to. A client rejects a
// whole assignment if one endpoint is invalid, so an assignment contains only what every client
// accepts:
//
//   the instance                              in the assignment
//   gets no requests                          is left out
//   has a host name                           is included once the name resolves
//   has an IPv6 address with a scope          is left out
//   has the same address as another           appears once, with the higher weight
//
// The class is pure.
class Assignments {
 public:
  using Endpoints = std::shared_ptr<const std::vector<Endpoint>>;

  // Adds the service or updates its instances. Returns true if its endpoints changed.
  bool show(const std::string& service, std::shared_ptr<const ServiceView> instances);
  void forget(const std::string& service);

  // The next four methods require a service that was passed to show().
  const Endpoints& endpoints(const std::string& service) const {
    return services_.at(service).endpoints;
  }
  // Returns true if the service has no endpoints, but awaits the first lookup of a host name.
  bool is_pending(const std::string& service) const { return services_.at(service).is_pending; }
  // Returns the assignment for a client in `zone`. The result is cached and shared between clients.
  const Encoded& encoded(const std::string& service, const std::string& zone, bool has_metadata,
                         bool stays_near);
  // Like encoded() with metadata, but also lists the endpoints in `held` that have left, marked as
  // unhealthy. A null `held` means that the client may have any instance of the service. Returns
  // nullptr if no endpoint has left.
  const Encoded* with_leaving(const std::string& service, const std::string& zone,
                              const Endpoints& held, bool stays_near);

  // Returns the host names to resolve now. Call on_lookup() at least once for each.
  std::vector<Lookup> take_lookups(Instant now);
  // Records a lookup's result, and returns the services whose assignments must be sent again. After
  // an error other than not_found, the host keeps its old address.
  std::vector<std::string> on_lookup(Instant now, const std::string& host,
                                     const Result<std::string>& ip);
  std::vector<std::string> take_warnings() { return std::exchange(warnings_, {}); }

 private:
  struct Service {
    std::shared_ptr<const ServiceView> instances{};
    Endpoints endpoints = std::make_shared<const std::vector<Endpoint>>();
    std::set<std::string> zones{};
    std::set<std::string> hosts{};
    bool is_pending = false;
    std::map<std::tuple<std::string, bool, bool>, Encoded> encoded{};
    std::map<std::tuple<std::string, Endpoints, bool>, Encoded> with_leaving{};
  };
  struct Host {
    // The host's IP address. It is nullopt before the first lookup ends, and "" if none was found.
    std::optional<std::string> ip{};
    std::set<std::string> services{};
    Instant due{};
  };

  bool rebuild(const std::string& name, Service& service);
  std::vector<Endpoint> addresses_of(const ServiceView& view) const;

  std::map<std::string, Service> services_;
  std::map<std::string, Host> hosts_;
  std::vector<std::string> new_hosts_;
  std::set<std::pair<Instant, std::string>> due_;
  std::vector<std::string> warnings_;
};

}  // namespace conclave::xds
