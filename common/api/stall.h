#pragma once

#include <string_view>

namespace conclave::api {

// A member whose disk hangs, or that cannot apply the cluster's entries for another reason, says so
// in one of Status.errors. That error has this prefix, and the rest of it is meant for people.
inline constexpr std::string_view kStallPrefix = "stalled: ";

// Returns that error of a StatusResponse, or an empty text if the member is not stalled.
template <class Status>
std::string_view stall_in(const Status& status) {
  for (const auto& error : status.errors()) {
    if (error.starts_with(kStallPrefix)) return error;
  }
  return {};
}

}  // namespace conclave::api
