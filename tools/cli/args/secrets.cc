#include "conclave/cli/args/secrets.h"

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <memory>
#include <string_view>
#include <system_error>
#include <utility>

#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "conclave/base/os/file.h"
#include "conclave/cli/args/password_copy.h"

namespace conclave::cli {
namespace {

void hide(char* text) {
  std::memset(text, '*', std::strlen(text));
}

// "ann:secret" becomes "ann:******".
void hide_after_colon(char* text) {
  if (char* colon = std::strchr(text, ':')) hide(colon + 1);
}

}  // namespace

// This need not know which flags take a value: it always treats the word after a password flag as
// that flag's value.
void hide_passwords(const Arguments& arguments, std::span<char* const> words) {
  const Verb& verb = *arguments.verb;
  const auto kind_of = [&verb](std::string_view word) {
    for (const std::span<const Flag> flags : {global_flags(), verb.flags}) {
      for (const Flag& flag : flags) {
        if (word.starts_with("--") && word.substr(2) == flag.name) return flag.kind;
      }
    }
    return ValueKind::text;
  };
  std::string_view previous;
  for (char* const word : words) {
    if (std::string_view(word) == "--") return;  // what follows is a command
    std::string_view flag = std::exchange(previous, word);
    char* value = word;
    if (char* const equals = std::strchr(word, '='); equals != nullptr && word[0] == '-') {
      flag = {word, static_cast<std::size_t>(equals - word)};
      value = equals + 1;
    }
    if (kind_of(flag) == ValueKind::password) hide(value);
    // The operand may have lost a line end.
    const bool is_login_operand = verb.operand_kinds.front() == ValueKind::login && value == word &&
                                  std::string_view(word).starts_with(arguments.operands.at(0));
    if (kind_of(flag) == ValueKind::login || is_login_operand) hide_after_colon(value);
  }
}

Result<std::string> read_password_file(const std::string& path) {
  constexpr std::size_t kBytesMax = 65'536;
  const auto failure = [&path](const std::string& why) {
    return Error{Errc::io, "cannot read " + path + ": " + why};
  };
  const std::unique_ptr<std::FILE, int (*)(std::FILE*)> opened(
      path == "-" ? nullptr : std::fopen(path.c_str(), "rbe"), std::fclose);
  std::FILE* const file = path == "-" ? stdin : opened.get();
  if (file == nullptr) {
    const Error error = failure(std::generic_category().message(errno));
    // NOLINTNEXTLINE(concurrency-mt-unsafe): one thread yet
    const char* key = std::getenv(kPasswordCopyVariable);
    if (auto copy = read_password_copy(key != nullptr ? key : "", path)) return *std::move(copy);
    return error;
  }
  std::string bytes(kBytesMax + 1, '\0');
  bytes.resize(std::fread(bytes.data(), 1, bytes.size(), file));
  if (std::ferror(file) != 0) return failure(std::generic_category().message(errno));
  if (bytes.size() > kBytesMax) return failure("it is too long for a password");
  return bytes;
}

std::string keep_password_in_memory(const std::string& password) {
  // /proc may count processes in another namespace than getpid() does.
  std::error_code no_proc;
  const std::filesystem::path self = std::filesystem::canonical("/proc/self", no_proc);
  const int file = no_proc ? -1 : ::memfd_create("password", MFD_CLOEXEC);
  if (file < 0) return {};
  if (::write(file, password.data(), password.size()) != std::ssize(password) ||
      ::fchmod(file, S_IRUSR) != 0) {
    ::close(file);
    return {};
  }
  return self / "fd" / std::to_string(file);
}

}  // namespace conclave::cli
