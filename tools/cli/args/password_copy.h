#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace conclave::cli {

// conclave keeps a piped password in a file, which COMMAND cannot read if it switches to another
// user. So conclave also puts an encrypted copy in world-readable shared memory, and passes the
// decryption key to COMMAND in this variable. The copy vanishes with this process, even after
// SIGKILL, so a leaked key works only on this host and only while this process runs.
inline constexpr const char* kPasswordCopyVariable = "CONCLAVE_PASSWORD_COPY";

// Shares an encrypted copy of the password file `path`, and returns the decryption key. Returns ""
// if no shared memory is available, or if the password is longer than about 4 kB.
std::string share_password_copy(const std::string& path, const std::string& password);

// Returns the password, or nullopt if the copy is gone or was made for a file other than `path`.
std::optional<std::string> read_password_copy(std::string_view key, const std::string& path);

}  // namespace conclave::cli
