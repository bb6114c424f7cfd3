#include "conclave/render/driver/file_access.h"

#include <cerrno>
#include <system_error>
#include <vector>

#include <fcntl.h>
#include <grp.h>
#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include "conclave/base/os/unique_fd.h"
#include "conclave/base/os/write_all.h"
#include "conclave/base/text/numbers.h"

namespace conclave::render {
namespace {

// By name with getpwnam_r() or getgrnam_r(), or else as a number.
template <class Entry, class Find>
std::optional<unsigned> account_id(const std::string& name, Find find, unsigned Entry::*id) {
  constexpr std::size_t kEntryBytesMax = std::size_t{1} << 20;  // a group lists its members
  std::vector<char> room(kEntryBytesMax);
  Entry entry{};
  Entry* found = nullptr;
  find(name.c_str(), &entry, room.data(), room.size(), &found);
  return found != nullptr ? std::optional(entry.*id) : parse_integer<unsigned>(name);
}

}  // namespace

Result<FileAccess> FileAccess::parse(const std::optional<std::string>& owner,
                                     const std::optional<std::string>& mode) {
  const auto wrong = [](const std::string& what) { return Error{Errc::invalid_argument, what}; };
  FileAccess access;
  if (mode) {
    access.mode = parse_integer<unsigned>(*mode, 8);
    if (!access.mode || *access.mode > 0777) {
      return wrong("--mode takes three octal digits, as 640, not " + *mode);
    }
  }
  if (!owner) return access;
  const std::size_t colon = owner->find(':');
  if (colon != 0) {
    const std::string name = owner->substr(0, colon);
    access.user = account_id(name, ::getpwnam_r, &passwd::pw_uid);
    if (!access.user) return wrong("--owner: there is no user \"" + name + "\"");
  }
  if (colon != std::string::npos) {
    const std::string name = owner->substr(colon + 1);
    access.group = account_id(name, ::getgrnam_r, &::group::gr_gid);
    if (!access.group) return wrong("--owner: there is no group \"" + name + "\"");
  }
  return access;
}

Result<void> FileAccess::create(const std::filesystem::path& path, const std::string& text) const {
  const UniqueFd file(
      ::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode ? 0600 : 0666));
  const auto failure = [&path](const char* what) {
    return Error{Errc::io, what + path.parent_path().string() + ": " +
                               std::generic_category().message(errno)};
  };
  if (!file.valid()) return failure("cannot write a file in ");
  if (::fchown(file.get(), user.value_or(static_cast<uid_t>(-1)),
               group.value_or(static_cast<gid_t>(-1))) != 0 ||
      (mode && ::fchmod(file.get(), *mode) != 0)) {
    return failure("cannot give --owner and --mode to a file in ");
  }
  if (write_all(file.get(), text) != 0 || ::fdatasync(file.get()) != 0) {
    return failure("cannot write a file in ");
  }
  return {};
}

}  // namespace conclave::render
