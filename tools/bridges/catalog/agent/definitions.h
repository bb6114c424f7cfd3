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

// What applications tell Consul's agent about themselves, and the JSON in which they do. Pure.
//
// As in Consul, the names of fields may have any letter case, and underscores. A field that is not
// supported is refused unless it is empty, because clients send many empty ones. Those
// that only describe the service, or concern features of Consul that we lack, are passed over. All
// errors are invalid_argument, and begin with the name of the field.
namespace conclave::catalog {

enum class CheckStatus : std::uint8_t { passing, warning, critical };
std::string_view name_of(CheckStatus status);
enum class CheckType : std::uint8_t { none, http, tcp, grpc, ttl, maintenance };

struct CheckDefinition {
  std::string id{};  // unique within the agent
  std::string name{};
  std::string notes{};
  CheckType type = CheckType::none;
  std::optional<ProbeTarget> target{};  // nullopt: the application reports within each `period`
  Duration period{};                    // the interval, or the TTL
  Duration timeout{};
  int rise = 1;
  int fall = 1;
  std::uint64_t failures_before_warning = 0;    // 0: it stays passing until it is critical
  std::optional<Duration> deregisters_after{};  // of being critical
  CheckStatus status = CheckStatus::critical;   // at the beginning
  std::string json{};                           // as it was sent
};

struct Weights {
  std::int64_t passing = 1;
  std::int64_t warning = 1;
  bool is_capped = false;  // a higher one was sent
};

struct ServiceDefinition {
  std::string id{};  // unique within the agent
  std::string name{};
  std::string address{};  // empty: that of this machine
  std::uint16_t port = 0;
  std::vector<std::string> tags{};
  std::map<std::string, std::string> meta{};
  std::optional<Weights> weights{};
  bool enables_tag_override = false;
  std::string tagged_addresses{};  // a JSON object; empty: none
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

// The bodies of PUT agent/service/register, agent/check/register and agent/check/update/ID.
Result<ServiceRegistration> read_service_registration(std::string_view body);
Result<CheckRegistration> read_check_registration(std::string_view body);
Result<CheckUpdate> read_check_update(std::string_view body);

// The answer to GET agent/service/ID.
std::string service_json(const ServiceDefinition& service);

// Where a service was registered. Release 0.4 has not recorded it.
struct Origin {
  std::string machine{};
  bool had_own_address = false;  // the service's address was one of that machine
};

// What the agent keeps on disk for one service. The `status` of each check is its present one.
struct ServiceRecord {
  ServiceRegistration registration{};
  std::optional<std::string> maintenance{};  // the reason
  std::string boot_id{};                     // of the machine, when the record was written
  std::string host{};                        // that stood for an empty address then
  Origin origin{};
  std::string successor{};  // the service that may have taken its port over
  bool was_up = false;
};
std::string encode_record(const ServiceRecord& record);
Result<ServiceRecord> decode_record(std::string_view text);

}  // namespace conclave::catalog
