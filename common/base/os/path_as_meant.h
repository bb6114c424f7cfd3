#pragma once

#include <string>
#include <string_view>

#include <unistd.h>

#include "conclave/base/text/input.h"

namespace conclave {

// The path without a byte order mark and one line end, unless only the path as given exists.
// Release 0.1 kept those characters, so the files that it made have them in their names.
inline std::string path_as_meant(std::string_view text) {
  const std::string given(text);
  const std::string clean(as_line(text));
  const auto exists = [](const std::string& path) { return ::access(path.c_str(), F_OK) == 0; };
  return clean != given && !exists(clean) && exists(given) ? given : clean;
}

}  // namespace conclave
