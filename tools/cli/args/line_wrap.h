#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace conclave::cli {

// Fits the texts of --help into a terminal, so that their authors need not count columns. Every
// line of a result ends with a newline. A word that is too long for a line is not divided.

inline constexpr std::size_t kHelpColumns = 80;

// Returns `head`, followed by the words of `text`. Further lines are indented by `indent` blanks.
std::string wrapped_words(std::string head, std::string_view text, std::size_t indent);

// Unindented lines that follow each other form a paragraph, which is filled anew. An indented line
// is a row of a table, such as "  TERM  text", and continues below its text.
std::string wrapped_prose(std::string_view text);

// Breaks long shell commands with a backslash, before a flag or an operator.
std::string wrapped_commands(std::string_view text);

}  // namespace conclave::cli
