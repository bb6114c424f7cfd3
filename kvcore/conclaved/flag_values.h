#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/base/text/input.h"

namespace conclave::server {

// Parsers for the values of flags. Each reads the whole text, or returns nothing.

// A decimal number from 0 to `max`.
std::optional<std::uint64_t> parse_number(std::string_view text, std::uint64_t max);

// true, false, 1, 0, t, f in any case.
std::optional<bool> parse_bool(std::string_view text);

// A duration as Go writes it, truncated to milliseconds: "5m", "1h30m", "250ms", "1.5h".
std::optional<std::chrono::milliseconds> parse_duration(std::string_view text);

// The parts of a list separated by commas, without blanks around them. Empty parts are left out.
std::vector<std::string> split_list(std::string_view text);

// The error for a flag that cannot be used.
inline Error invalid_flag(std::string message) {
  return {Errc::invalid_argument, naming_invisible_character(std::move(message))};
}

}  // namespace conclave::server
