#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/store/types.h"

namespace conclave {

enum class InstanceStatus : std::uint8_t {
  starting,  // gets no requests yet
  up,        // gets requests
  draining,  // finishes what it has, and gets nothing new
  down,      // gets no requests: its check fails, or an operator has taken it out
};

std::string_view name_of(InstanceStatus status);
// Errors: invalid_argument: no status has this name.
Result<InstanceStatus> parse_status(std::string_view name);

struct HostPort {
  std::string host{};  // an IPv6 address without its brackets
  std::uint16_t port = 0;

  friend bool operator==(const HostPort&, const HostPort&) = default;
};

// Parses "10.0.0.7:8080", "web-3.example:8080" or "[2001:db8::7]:8080". Errors: invalid_argument.
Result<HostPort> parse_host_port(std::string_view address);

// One process that serves a service at one address, as it announces itself.
struct Instance {
  std::string service{};  // what it serves: "web"
  std::string id{};       // names it within the service, the same after a restart: "web-3"
  std::string address{};  // of the form that parse_host_port() takes
  InstanceStatus status = InstanceStatus::up;
  std::int64_t weight = 100;  // its share of the requests, 0 to 256; 0: it gets none
  std::string zone{};         // empty: none
  std::string version{};      // of the program that serves
  // Whatever else its users want to know. Names have no "=".
  std::map<std::string, std::string> metadata{};
  // Texts by which clients select it, and from which some gateways take their routes: "canary",
  // "urlprefix-/shop". None is empty; at most 256, of 8,192 bytes together. Their order is kept.
  std::vector<std::string> tags{};
  // Why its health check fails, for people. It is announced only while the status is `starting` or
  // `down`, and only its first 300 bytes are.
  std::string check_failure{};
  // Set this if it runs on the machine that announces it. A rollout of that machine then drains it,
  // whatever its address is. The metadata `external` takes precedence.
  bool runs_at_announcer = false;

  // Errors: invalid_argument, with the name of the field that is wrong.
  Result<void> check() const;

  friend bool operator==(const Instance&, const Instance&) = default;
};

// One uninterrupted stay of an instance in the registry. A change of its status or labels keeps the
// incarnation. An instance that returns under the same id, after a restart or a lost session, has
// a new one, even if its key was never absent.
struct Incarnation {
  std::int64_t create_revision = 0;  // of the instance's key; 0: it is not registered
  LeaseId lease = 0;

  friend bool operator==(const Incarnation&, const Incarnation&) = default;
};

// Selects the instances that meet all of its conditions; without conditions, every instance.
struct InstanceSelector {
  std::vector<std::string> tags{};                // it has each of these
  std::map<std::string, std::string> metadata{};  // it has each of these names, with this value
  std::string zone{};                             // empty: any
  std::string version{};                          // empty: any

  bool matches(const Instance& instance) const;

  friend bool operator==(const InstanceSelector&, const InstanceSelector&) = default;
};

// An operator's decision about an instance. It overrides what the instance says of itself, and
// stays when the instance restarts.
struct InstanceOverride {
  std::optional<InstanceStatus> status{};
  std::optional<std::int64_t> weight{};
  std::string reason{};

  // Errors: invalid_argument, with the name of the field that is wrong; also if it decides nothing.
  Result<void> check() const;

  friend bool operator==(const InstanceOverride&, const InstanceOverride&) = default;
};

}  // namespace conclave
