#pragma once

#include <string>
#include <string_view>

#include <unistd.h>

#include "conclave/base/text/input.h"

namespace conclave {

// Strips a byte order mark and one line end from a path, unless only the unstripped path exists.
// Release 0.1 kept those characters, so they are in the names of the files that it created.
inline std::string path_as_meant(std::string_view text) {
  const std::string given(text);
  const std::string clean(as_line(text));
  const auto exists = [](const std::string& path) { return ::access(path.c_str(), F_OK) == 0; };
  return clean != given && !exists(clean) && exists(given) ? given : clean;
}

}  // namespace conclave
