#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace conclave {

// Base64 as in RFC 4648, section 4: with '+' and '/', padded with '='. The decoders return nothing
// for a text that the encoder would not have written.
std::string base64(std::string_view bytes);
std::optional<std::string> from_base64(std::string_view text);

// The form for URLs and signed tokens (section 5): with '-' and '_', not padded.
std::string base64url(std::string_view bytes);
std::optional<std::string> from_base64url(std::string_view text);

}  // namespace conclave
