#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace conclave::cli {

using Rows = std::vector<std::vector<std::string>>;

// The columns that a text takes. They count characters, not bytes.
std::size_t width_of(std::string_view text);

// Boxes as etcdctl draws them. Each row has a text for each title.
std::string draw_table(const std::vector<std::string>& titles, const Rows& rows);
// Columns as wide as their longest text, without boxes. A column without any text is left out.
std::string aligned(const Rows& rows, std::string_view indentation = {});

}  // namespace conclave::cli
