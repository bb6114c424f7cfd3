#pragma once

#include <string>
#include <string_view>

namespace conclave::console {

// Keys and names are any bytes, and JSON has only characters. So a byte B that is no UTF-8 travels
// as the private character U+10FE00 + B, as do the bytes of such a character itself. The page shows
// it as \xNN, and sends it back unchanged.
std::string page_text(std::string_view bytes);
std::string bytes_of_page_text(std::string_view text);

}  // namespace conclave::console
