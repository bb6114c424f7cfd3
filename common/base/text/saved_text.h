#pragma once

#include <string>
#include <string_view>

namespace conclave {

// The text of a file, however an editor has saved it: as UTF-8 without a byte order mark, and with
// "\n" for each CR LF or CR. UTF-16 is known by its byte order mark or by a first character of
// ASCII. All other bytes stay as they are.
std::string saved_text(std::string_view bytes);

}  // namespace conclave
