#include "conclave/base/error.h"

#include <cerrno>
#include <system_error>

namespace conclave {

std::string_view name_of(Errc code) {
  switch (code) {
    case Errc::would_block:
      return "would_block";
    case Errc::timed_out:
      return "timed_out";
    case Errc::cancelled:
      return "cancelled";
    case Errc::unavailable:
      return "unavailable";
    case Errc::unknown_outcome:
      return "unknown_outcome";
    case Errc::not_held:
      return "not_held";
    case Errc::session_lost:
      return "session_lost";
    case Errc::mismatch:
      return "mismatch";
    case Errc::not_found:
      return "not_found";
    case Errc::compacted:
      return "compacted";
    case Errc::permission_denied:
      return "permission_denied";
    case Errc::resource_exhausted:
      return "resource_exhausted";
    case Errc::refused:
      return "refused";
    case Errc::invalid_argument:
      return "invalid_argument";
    case Errc::io:
      return "io";
    case Errc::corrupt:
      return "corrupt";
  }
  return "unnamed";
}

Error errno_error(const std::string& what, int error_number) {
  const bool is_full = error_number == ENOSPC || error_number == EDQUOT;
  return {Errc::io, what + ": " + std::generic_category().message(error_number),
          is_full ? ErrorReason::disk_full : ErrorReason::none};
}

}  // namespace conclave
