#pragma once

#include <string_view>

namespace conclave::api {

// A member is stalled if it cannot apply the cluster's entries, for example because its disk hangs.
// It then adds an error with this prefix to Status.errors. The rest of the text is for people.
inline constexpr std::string_view kStallPrefix = "stalled: ";

// Returns the kStallPrefix error of a StatusResponse, or "" if the member is not stalled.
template <class Status>
std::string_view stall_in(const Status& status) {
  for (const auto& error : status.errors()) {
    if (error.starts_with(kStallPrefix)) return error;
  }
  return {};
}

}  // namespace conclave::api
