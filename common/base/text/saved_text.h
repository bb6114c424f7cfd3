#pragma once

#include <string>
#include <string_view>

#include "conclave/base/result.h"

namespace conclave {

// The text of a file as UTF-8, without a byte order mark, and with "\n" for each CR LF or CR.
// Only well-formed UTF-16 with a byte order mark is converted. All other bytes stay as they are.
std::string saved_text(std::string_view bytes);

// Fails with invalid_argument if `text`, from saved_text(), has a zero byte or is broken UTF-16.
Result<void> check_encoding(std::string_view text);

}  // namespace conclave
