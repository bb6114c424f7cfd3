#pragma once

#include <algorithm>
#include <cstddef>
#include <string>
#include <string_view>

#include "conclave/base/text/utf8.h"

namespace conclave {

// How many bytes of a failed task's or upgrade's output the cluster stores.
inline constexpr std::size_t kOutputMax = 2048;

// Returns the end of `bytes` as UTF-8, in whole characters and at most kOutputMax bytes.
inline std::string last_of_output(std::string_view bytes) {
  // This cut may split a character, but the second cut below removes the fragment.
  bytes.remove_prefix(bytes.size() - std::min(bytes.size(), 2 * kOutputMax));
  const std::string text = as_utf8(bytes);
  std::string_view end = text;
  while (end.size() > kOutputMax) end.remove_prefix(utf8_character_bytes(end));
  return std::string(end);
}

}  // namespace conclave
