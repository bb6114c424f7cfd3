#pragma once

#include <string_view>

// What Consul knows of a service beyond the fields of an Instance. The agent puts it into the
// instance's metadata under these names, and every catalog takes it from there. Consul allows no
// dot in the names of its own metadata.
namespace conclave::catalog::marks {

inline constexpr std::string_view kPrefix = "consul.";
// Consul's ids are unique only on one machine, so the instance has a longer one.
inline constexpr char kId[] = "consul.id";
inline constexpr char kTaggedAddresses[] = "consul.tagged_addresses";  // a JSON object
inline constexpr char kMaintenance[] = "consul.maintenance";           // the reason
inline constexpr char kWarning[] = "consul.warning";                   // a check has that status

// Clients recognize maintenance by a check with this name, and this prefix before the service's id.
inline constexpr char kMaintenanceName[] = "Service Maintenance Mode";
inline constexpr char kMaintenancePrefix[] = "_service_maintenance:";

}  // namespace conclave::catalog::marks
