#pragma once

#include <string>
#include <vector>

#include "conclave/base/result.h"

namespace conclave::server {

// Chooses the data directory when its setting has an invisible character, such as the CR of a
// Windows line end. `given` is the raw path, and `meant` is the path without that character.
// Releases up to 0.2 used the raw path, so the data may be in either directory. Returns `given`
// only if the data are there, and then adds a warning to `notices`.
//
// Fails with Errc::invalid_argument if both directories have data, because the wrong choice would
// grant locks and fencing tokens twice. The error message begins with `origin`.
Result<std::string> choose_data_path(const std::string& meant, const std::string& given,
                                     const std::string& origin, std::vector<std::string>& notices);

// Whether `directory` holds a member's data, and is not the same directory as `other`.
bool has_data_apart_from(const std::string& directory, const std::string& other);

}  // namespace conclave::server
