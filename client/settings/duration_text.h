#pragma once

#include <chrono>
#include <optional>
#include <string_view>

namespace conclave::client {

// "500ms", "1m30s", "7d", "3 min 40 s", "2 weeks", or a number of seconds. A day has 24 hours. More
// than a hundred years count as a hundred.
std::optional<std::chrono::milliseconds> parse_duration(std::string_view text);

// In an error message, this stands between the name of a setting and its malformed value.
inline constexpr char kDurationComplaint[] = "takes a time as 500ms, 5s, 10m, 1h30m or 7d, not ";

}  // namespace conclave::client
