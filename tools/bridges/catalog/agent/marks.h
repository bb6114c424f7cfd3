#pragma once

#include <string_view>

// The metadata names under which the agent stores the Consul fields that an Instance lacks. The
// names contain a dot, which Consul forbids in users' metadata, so they cannot clash.
namespace conclave::catalog::marks {

inline constexpr std::string_view kPrefix = "consul.";
// Holds the service's Consul id. That id is unique only per machine, unlike the instance's id.
inline constexpr char kId[] = "consul.id";
inline constexpr char kTaggedAddresses[] = "consul.tagged_addresses";  // its value is a JSON object
inline constexpr char kMaintenance[] = "consul.maintenance";  // its value is the reason given
inline constexpr char kWarning[] = "consul.warning";  // present if a check has the status "warning"

// Consul's clients recognize maintenance by a check with this name and this id prefix.
inline constexpr char kMaintenanceName[] = "Service Maintenance Mode";
inline constexpr char kMaintenancePrefix[] = "_service_maintenance:";

}  // namespace conclave::catalog::marks
