#pragma once

#include <cstddef>
#include <cstdio>
#include <iosfwd>
#include <string>
#include <string_view>

#include "conclave/base/result.h"

// How much the programs read, so that a wrong file is refused before it exhausts the memory.
// tools/cli/README.md states these limits.
namespace conclave {

inline constexpr std::size_t kInputBytesMax = std::size_t{64} << 20;
// Settings and templates: their parsers take over a hundred times the size of the text.
inline constexpr std::size_t kParsedBytesMax = std::size_t{1} << 20;
inline constexpr std::size_t kHostListBytesMax = std::size_t{16} << 20;
// The limit for files in which a program caches a part of the store.
inline constexpr std::size_t kStoreCopyBytesMax = std::size_t{256} << 20;
inline constexpr std::size_t kInputLinesMax = 200'000;

// "larger than the limit of 64 MiB"
std::string over_limit_text(std::size_t bytes_max);

// Errors: invalid_argument: the text has more than kInputLinesMax lines, or one of over 64 KiB.
Result<void> check_line_limits(std::string_view text);

// Reads to the end of `input`, or up to and including the byte `last`. Errors: invalid_argument:
// together with `bytes_before`, that is more than kInputBytesMax.
Result<std::string> read_limited(std::istream& input, int last = EOF, std::size_t bytes_before = 0);

// Cuts out the middle of a very long message, such as an error that quotes a wrong input file.
std::string abridged_message(std::string message);

}  // namespace conclave
