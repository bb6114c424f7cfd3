#pragma once

#include <string>

#include "conclave/base/result.h"
#include "conclave/client/core/caller.h"

namespace conclave::client {

// Takes the password of `credentials` from the first line of a file, and has the file read again
// for each login unless it is a pipe. Errors: io: it cannot be read, or its first line is empty.
Result<void> use_password_file(const std::string& path, Credentials& credentials);

}  // namespace conclave::client
