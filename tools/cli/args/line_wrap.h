#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace conclave::cli {

// These functions wrap help texts to the terminal's width, so that authors need not count columns.
// Every returned line ends with a newline. A word that is too long for a line is not split.

inline constexpr std::size_t kHelpColumns = 80;

// Returns `head`, followed by the words of `text`. Further lines are indented by `indent` blanks.
std::string wrapped_words(std::string head, std::string_view text, std::size_t indent);

// Wraps paragraphs and tables. Consecutive unindented lines are refilled as one paragraph. An
// indented line such as "  TERM  text" is a table row, and wraps within its text column.
std::string wrapped_prose(std::string_view text);

// Breaks long shell commands with a backslash, before a flag or an operator.
std::string wrapped_commands(std::string_view text);

}  // namespace conclave::cli
