#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include <absl/strings/escaping.h>

namespace conclave {

// Base64 as in RFC 4648, section 4: with '+' and '/', padded with '='. Abseil's decoders accept
// several spellings of the same bytes. Ours accept only the one that the encoder writes.
inline std::string base64(std::string_view bytes) {
  return absl::Base64Escape({bytes.data(), bytes.size()});
}
inline std::optional<std::string> from_base64(std::string_view text) {
  std::string bytes;
  if (!absl::Base64Unescape({text.data(), text.size()}, &bytes)) return std::nullopt;
  return base64(bytes) == text ? std::optional(std::move(bytes)) : std::nullopt;
}

// The form for URLs and signed tokens (section 5): with '-' and '_', not padded.
inline std::string base64url(std::string_view bytes) {
  return absl::WebSafeBase64Escape({bytes.data(), bytes.size()});
}
inline std::optional<std::string> from_base64url(std::string_view text) {
  std::string bytes;
  if (!absl::WebSafeBase64Unescape({text.data(), text.size()}, &bytes)) return std::nullopt;
  return base64url(bytes) == text ? std::optional(std::move(bytes)) : std::nullopt;
}

}  // namespace conclave
