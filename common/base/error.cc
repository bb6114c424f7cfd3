#include "conclave/base/error.h"

#include <array>
#include <cerrno>
#include <system_error>

namespace conclave {

std::string_view name_of(Errc code) {
  // In the order of the codes, which begin at 1.
  constexpr std::array kNames{"would_block",  "timed_out",         "cancelled",
                              "unavailable",  "unknown_outcome",   "not_held",
                              "session_lost", "mismatch",          "not_found",
                              "compacted",    "permission_denied", "resource_exhausted",
                              "refused",      "invalid_argument",  "io",
                              "corrupt"};
  static_assert(kNames.size() == static_cast<std::size_t>(Errc::corrupt));
  const std::size_t index = static_cast<std::size_t>(code) - 1;
  return index < kNames.size() ? kNames[index] : "unnamed";
}

Error errno_error(const std::string& what, int error_number) {
  const bool is_full = error_number == ENOSPC || error_number == EDQUOT;
  return {Errc::io, what + ": " + std::generic_category().message(error_number),
          is_full ? ErrorReason::disk_full : ErrorReason::none};
}

}  // namespace conclave
