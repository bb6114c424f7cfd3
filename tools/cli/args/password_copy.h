#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace conclave::cli {

// A COMMAND that changes its user can no longer read the file in which conclave keeps a piped
// password. So an encrypted copy lies in shared memory, which every user can read, and COMMAND gets
// the key in this variable. The copy vanishes with this process, even after SIGKILL. A key that
// ends up in a log is worth nothing after that, and never on another machine.
inline constexpr const char* kPasswordCopyVariable = "CONCLAVE_PASSWORD_COPY";

// Makes a copy that stands in for the file at `path`. Returns the key, or an empty text if the
// system has no shared memory to give or the password is longer than about 4 kB.
std::string share_password_copy(const std::string& path, const std::string& password);

// nullopt if the copy is gone, or stands in for another file.
std::optional<std::string> read_password_copy(std::string_view key, const std::string& path);

}  // namespace conclave::cli
