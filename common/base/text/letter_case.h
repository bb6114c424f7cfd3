#pragma once

#include <string>
#include <string_view>

#include <absl/strings/ascii.h>

namespace conclave {

// The text with the capital letters of ASCII in lower case, whatever the locale is.
inline std::string lower_cased(std::string_view text) {
  return absl::AsciiStrToLower(absl::string_view(text.data(), text.size()));
}

}  // namespace conclave
