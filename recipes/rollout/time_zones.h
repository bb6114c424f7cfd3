#pragma once

#include <string>
#include <string_view>

#include <absl/time/time.h>

#include "conclave/base/result.h"

namespace conclave::rollout {

// The time zones that windows and blackouts name. These functions read the files of tzdata.

// "local" stands for the zone named `local_zone` or, if that is empty, for this machine's zone.
Result<absl::TimeZone, std::string> zone_of(std::string_view name, std::string_view local_zone);
// The name of this machine's time zone, such as "Europe/Berlin". Empty if it has none.
std::string local_zone_name();
// Whether both zones show the same time, in winter and in summer.
bool has_same_clocks(const absl::TimeZone& one, const absl::TimeZone& other);
// How a zone is read whose name suggests something else. Empty for a name that is clear.
std::string reading_of_zone(const std::string& name);

}  // namespace conclave::rollout
