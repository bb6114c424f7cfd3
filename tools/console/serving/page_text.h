#pragma once

#include <string>
#include <string_view>

namespace conclave::console {

// Encodes arbitrary bytes as valid UTF-8, which JSON requires. An invalid byte B becomes the
// private-use character U+10FE00 + B. If the input already contains such a character, its bytes are
// escaped in the same way. The page displays the character as \xNN, and sends it back unchanged.
std::string page_text(std::string_view bytes);
std::string bytes_of_page_text(std::string_view text);

}  // namespace conclave::console
