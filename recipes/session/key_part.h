#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "conclave/base/result.h"

namespace conclave::session {

// Helpers for recipes that put user-supplied names into the "/"-separated parts of a key.

// Percent-encodes the bytes that separate the parts of a key: / + %.
std::string encode_part(std::string_view text);
std::string decode_part(std::string_view text);

// A name, a zone or an id: 1 to 256 bytes without control characters. `field` names it in the error
// (invalid_argument).
Result<void> check_part(std::string_view field, std::string_view text);

// Sixteen hexadecimal digits, so that keys sort by the number.
std::string hex16(std::uint64_t value);

}  // namespace conclave::session
