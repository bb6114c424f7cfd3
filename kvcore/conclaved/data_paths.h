#pragma once

#include <string>
#include <vector>

#include "conclave/base/result.h"

namespace conclave::server {

// Chooses between a directory's path as it is meant and as it was given, for example with the CR
// of a settings file that was saved on Windows. Releases up to 0.2 kept such characters, so the
// data may be in either place. Returns `given` only if the data are there, and then adds a warning
// to `notices`.
//
// Errors: Errc::invalid_argument if both have data, since the wrong choice would hand out locks and
// fences again. The message begins with `origin`.
Result<std::string> choose_data_path(const std::string& meant, const std::string& given,
                                     const std::string& origin, std::vector<std::string>& notices);

// Whether `directory` holds a member's data, and is not the same directory as `other`.
bool has_data_apart_from(const std::string& directory, const std::string& other);

}  // namespace conclave::server
