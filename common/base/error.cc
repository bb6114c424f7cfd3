#include "conclave/base/error.h"

#include <cerrno>
#include <system_error>

#include "conclave/base/result.h"

namespace conclave {

std::string_view name_of(Errc code) {
  return enumerator_name(code);
}

std::string to_text(const Error& error) {
  return std::string(name_of(error.code)) + ": " + error.message;
}

void result_detail::abort_for_missing_value(const Error& error) {
  check_failed(__FILE__, __LINE__, "has_value()",
               "value of a Result that holds an error: " + to_text(error));
}

Error errno_error(const std::string& what, int error_number) {
  const bool is_full = error_number == ENOSPC || error_number == EDQUOT;
  return {Errc::io, what + ": " + std::generic_category().message(error_number),
          is_full ? ErrorReason::disk_full : ErrorReason::none};
}

}  // namespace conclave
