#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <string_view>

namespace conclave::front {

// Reads the value of grpc-timeout, which says how long the client waits: up to eight digits and a
// unit, such as "50m" for 50 ms. Returns nothing if the value is malformed.
std::optional<std::chrono::microseconds> parse_timeout(std::string_view value);

// Encodes the text of a status for a header field: bytes that are not printable ASCII, and the
// percent sign, become %XX.
std::string percent_encoded(std::string_view text);
// Reverses percent_encoded(). A percent sign without two hex digits after it stays as it is.
std::string percent_decoded(std::string_view text);

}  // namespace conclave::front
