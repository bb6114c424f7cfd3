#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "conclave/base/text/display.h"

namespace conclave::cli {

// These functions imitate Go's formatting, so that scripts for etcdctl can parse our output.

// Quotes `text` like Go's %q. Bytes that are not printable UTF-8 become \xNN.
std::string go_quoted(std::string_view text);
// Escapes every byte, so that "ab" becomes "\x61\x62".
std::string hex_bytes(std::string_view bytes);
// Formats a lease id in hexadecimal, as `conclave lease` and etcdctl expect it.
std::string lease_text(std::int64_t lease);
// Returns a size such as "20 kB" or "1.5 MB", in powers of 1,000, with one decimal below ten.
std::string human_size(std::uint64_t bytes);

// Adds a detail, such as an age, to a line of status. If the line ends with a suggested command,
// the detail is inserted before the suggestion, so that the command is easy to copy.
std::string with_detail(std::string line, const std::string& detail);
// Formats a labeled text of any bytes, or returns "" if `value` is empty. Continuation lines are
// indented, so that they cannot be mistaken for other fields.
std::string detail_field(std::string label, std::string_view value);

}  // namespace conclave::cli
