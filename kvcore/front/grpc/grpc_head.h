#pragma once

#include <chrono>
#include <optional>
#include <string_view>

namespace conclave::front {

// Reads the value of grpc-timeout, which says how long the client waits: up to eight digits and a
// unit, such as "50m" for 50 ms. Returns nothing if the value is malformed.
std::optional<std::chrono::microseconds> parse_timeout(std::string_view value);

}  // namespace conclave::front
