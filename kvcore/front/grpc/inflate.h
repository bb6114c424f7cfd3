#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

namespace conclave::front {

// Decompresses gzip or deflate; returns nothing for other input. Truncates the output to
// `bytes_max` + 1 bytes, to guard against decompression bombs.
std::optional<std::string> inflated(std::string_view compressed, std::size_t bytes_max);

}  // namespace conclave::front
