#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace conclave::cli {

// conclave keeps a piped password in a file, which COMMAND cannot read after switching users. So an
// encrypted copy is kept in world-readable shared memory, and COMMAND gets the decryption key in
// this variable. The copy vanishes with this process, even after SIGKILL. A key that leaks into a
// log is useless from then on, and is always useless on other machines.
inline constexpr const char* kPasswordCopyVariable = "CONCLAVE_PASSWORD_COPY";

// Shares an encrypted copy of the password file `path`, and returns the decryption key. Returns ""
// if no shared memory is available, or if the password is longer than about 4 kB.
std::string share_password_copy(const std::string& path, const std::string& password);

// Returns the password, or nullopt if the copy is gone or was made for a file other than `path`.
std::optional<std::string> read_password_copy(std::string_view key, const std::string& path);

}  // namespace conclave::cli
