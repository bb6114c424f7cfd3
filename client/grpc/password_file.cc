#include "conclave/client/grpc/password_file.h"

#include <filesystem>
#include <system_error>
#include <vector>

#include "conclave/base/os/file.h"
#include "conclave/base/text/saved_text.h"
#include "conclave/base/text/utf8.h"

namespace conclave::client {
namespace {

// The first line without its line end, and then as it stands if that differs: a script may have
// stored the password with the CR.
Result<std::vector<std::string>> passwords_in(const std::filesystem::path& path) {
  const Result<std::string> bytes = read_file(path);
  if (!bytes) return Error{Errc::io, "the password file: " + bytes.error().message};
  const std::string text = saved_text(*bytes);
  std::vector<std::string> passwords{text.substr(0, text.find('\n'))};
  if (passwords.front().empty()) {
    return Error{Errc::io, "the first line of the password file " + path.string() + " is empty"};
  }
  const std::string as_given = bytes->substr(0, bytes->find('\n'));
  if (as_given != passwords.front() && is_utf8(as_given)) passwords.push_back(as_given);
  return passwords;
}

}  // namespace

Result<void> use_password_file(const std::string& path, Credentials& credentials) {
  const Result<std::vector<std::string>> passwords = passwords_in(path);
  if (!passwords) return passwords.error();
  credentials.password = passwords->front();
  credentials.fallback_password = passwords->back();
  std::error_code unknown;
  if (!std::filesystem::is_regular_file(path, unknown)) return {};  // a pipe is read only once
  // The process may change its directory.
  credentials.read_passwords = [file = std::filesystem::absolute(path, unknown)] {
    std::error_code missing;
    if (!std::filesystem::is_regular_file(file, missing)) return std::vector<std::string>();
    const Result<std::vector<std::string>> current = passwords_in(file);
    return current ? *current : std::vector<std::string>();
  };
  return {};
}

}  // namespace conclave::client
