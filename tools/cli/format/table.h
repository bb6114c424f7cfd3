#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace conclave::cli {

using Rows = std::vector<std::vector<std::string>>;

// Returns the text's width in columns, counting UTF-8 characters instead of bytes.
std::size_t width_of(std::string_view text);

// Draws a table with borders, as etcdctl does. Each row must have one cell per title.
std::string draw_table(const std::vector<std::string>& titles, const Rows& rows);
// Columns as wide as their longest text, without boxes. A column without any text is left out.
std::string aligned(const Rows& rows, std::string_view indentation = {});

}  // namespace conclave::cli
