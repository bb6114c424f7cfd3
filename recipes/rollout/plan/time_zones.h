#pragma once

#include <string>
#include <string_view>

#include <absl/time/time.h>

#include "conclave/base/result.h"

namespace conclave::rollout {

// Looks up the time zones of maintenance windows and blackouts. These functions read tzdata files.

// The name "local" means the zone `local_zone`, or this host's zone if `local_zone` is empty.
Result<absl::TimeZone, std::string> zone_of(std::string_view name, std::string_view local_zone);
// Returns the name of this host's time zone, such as "Europe/Berlin", or "" if it has none.
std::string local_zone_name();
// Whether both zones show the same time, in winter and in summer.
bool has_same_clocks(const absl::TimeZone& one, const absl::TimeZone& other);

}  // namespace conclave::rollout
