#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/runner/health/probe.h"

// Defines the services and checks that applications register with Consul's agent, and converts them
// to and from JSON. This code does no I/O.
//
// As in Consul, field names ignore letter case and underscores. An unsupported field is refused,
// unless it is empty, because clients send many empty fields. A few harmless fields, such as
// Locality and Token, are ignored. All errors are invalid_argument, and their message begins with
// the field's name.
namespace conclave::catalog {

enum class CheckStatus : std::uint8_t { passing, warning, critical };
std::string_view name_of(CheckStatus status);
enum class CheckType : std::uint8_t { none, http, tcp, grpc, ttl, maintenance };

struct CheckDefinition {
  std::string id{};  // the check's id, which no other check on this agent may have
  std::string name{};
  std::string notes{};
  CheckType type = CheckType::none;
  std::optional<ProbeTarget> target{};  // what to probe, or nullopt for a TTL check
  Duration period{};                    // the interval between probes, or the TTL
  Duration timeout{};
  int rise = 1;
  int fall = 1;
  // The number of consecutive failed probes that causes a warning, or 0 for no warning stage.
  std::uint64_t failures_before_warning = 0;
  // A service is deregistered once this check has been critical for this long.
  std::optional<Duration> deregisters_after{};
  CheckStatus status = CheckStatus::critical;  // the check's initial status
  std::string json{};                          // the definition as the application sent it
};

struct Weights {
  std::int64_t passing = 1;
  std::int64_t warning = 1;
  bool is_capped = false;  // true if the application sent a weight above the limit of 256
};

struct ServiceDefinition {
  std::string id{};  // the service's id, which no other service on this agent may have
  std::string name{};
  std::string address{};  // the service's host, or empty to use this machine's address
  std::uint16_t port = 0;
  std::vector<std::string> tags{};
  std::map<std::string, std::string> meta{};
  std::optional<Weights> weights{};
  bool enables_tag_override = false;
  std::string tagged_addresses{};  // Consul's TaggedAddresses field as JSON, or empty if absent
};

struct ServiceRegistration {
  ServiceDefinition service{};
  std::vector<CheckDefinition> checks{};
};
struct CheckRegistration {
  std::string service_id{};
  CheckDefinition check{};
};
struct CheckUpdate {
  CheckStatus status = CheckStatus::critical;
  std::string output{};
};

// These parse the bodies of agent/service/register, agent/check/register and agent/check/update.
Result<ServiceRegistration> read_service_registration(std::string_view body);
Result<CheckRegistration> read_check_registration(std::string_view body);
Result<CheckUpdate> read_check_update(std::string_view body);

// Returns the body of the response to GET agent/service/ID.
std::string service_json(const ServiceDefinition& service);

// Identifies the machine on which a service was registered. Files of release 0.4 lack this data.
struct Origin {
  std::string machine{};
  bool had_own_address = false;  // true if the service's address belonged to that machine
};

// What the agent keeps on disk for one service. Each check's `status` is its last saved status.
struct ServiceRecord {
  ServiceRegistration registration{};
  std::optional<std::string> maintenance{};  // the reason for maintenance, or nullopt if none
  std::string boot_id{};                     // the machine's boot id when the record was written
  std::string host{};                        // the host to use if the service has no address
  Origin origin{};
  std::string successor{};  // the id of a service that may have taken over this service's port
  bool was_up = false;
};
std::string encode_record(const ServiceRecord& record);
Result<ServiceRecord> decode_record(std::string_view text);

}  // namespace conclave::catalog
