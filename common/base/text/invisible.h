#pragma once

#include <string>
#include <string_view>

#include "conclave/base/text/input.h"

namespace conclave {

// Names an invisible character beyond ASCII in the text, such as "a no-break space (U+00A0)".
// Returns an empty text if there is none.
inline std::string invisible_character_in(std::string_view text) {
  for (const InvisibleCharacter& each : kInvisibleCharacters) {
    if (each.bytes.size() > 1 && text.find(each.bytes) != text.npos) return std::string(each.name);
  }
  return {};
}

// For an error that quotes the user's input, which would otherwise look correct.
inline std::string naming_invisible_character(std::string text) {
  const std::string name = invisible_character_in(text);
  if (name.empty() || text.find(name) != text.npos) return text;
  return text + " (the input has " + name + ")";
}

}  // namespace conclave
