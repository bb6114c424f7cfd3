#include "conclave/base/os/file.h"

#include <cerrno>
#include <cstdio>
#include <random>
#include <string>
#include <system_error>
#include <vector>

#include <fcntl.h>
#include <grp.h>
#include <linux/limits.h>
#include <pwd.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "conclave/base/os/file_access.h"
#include "conclave/base/os/unique_fd.h"
#include "conclave/base/os/write_all.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/numbers.h"

namespace conclave {
namespace {

namespace fs = std::filesystem;

constexpr int kLinksMax = 40;  // the kernel follows no more links either
constexpr char kPosixList[] = "system.posix_acl_access";

Error cannot_write(const fs::path& path, const std::string& why) {
  return {Errc::io, formatted("cannot write {}: {}", path.string(), why)};
}
Error cannot_write(const fs::path& path, int error) {
  return errno_error("cannot write " + path.string(), error);
}

fs::path folder_of(const fs::path& path) {
  return path.has_parent_path() ? path.parent_path() : ".";
}

// Writes and syncs the bytes, then closes the file.
Result<void> fill(int file, const fs::path& path, std::string_view bytes) {
  int error = write_all(file, bytes);
  if (error == 0 && ::fdatasync(file) != 0) error = errno;
  if (::close(file) != 0 && error == 0) error = errno;
  if (error != 0) return cannot_write(path, error);
  return {};
}

// Whether no user and no group is shut out, as the file's own group is by the mode 604.
bool is_readable_by_all(const fs::path& path, mode_t mode) {
  if ((mode & S_IRGRP) == 0 || (mode & S_IROTH) == 0) return false;
  // With an access list, the group's bits of the mode are only an upper limit.
  std::string list(XATTR_SIZE_MAX, '\0');
  const ssize_t size = ::getxattr(path.c_str(), kPosixList, list.data(), list.size());
  if (size < 0) return errno == ENODATA || errno == ENOTSUP;
  // A version of 4 bytes, then entries of 8, whose third byte has the rights.
  for (std::size_t at = 4 + 2; at < static_cast<std::size_t>(size); at += 8) {
    if ((list[at] & S_IROTH) == 0) return false;
  }
  return true;
}

// Gives a file the attributes of `old` that decide, besides its mode, who may read it.
Result<void> copy_access_lists(int file, const fs::path& old) {
  // The directory may have given the new file a list that the old one does not have.
  if (::fremovexattr(file, kPosixList) != 0 && errno != ENODATA && errno != ENOTSUP) {
    return cannot_write(old, errno);
  }
  for (const char* name : {kPosixList, "system.nfs4_acl", "security.selinux", "security.SMACK64"}) {
    const ssize_t size = ::getxattr(old.c_str(), name, nullptr, 0);
    if (size <= 0) continue;
    std::string wanted(static_cast<std::size_t>(size), '\0');
    std::string present = wanted;
    if (::getxattr(old.c_str(), name, wanted.data(), wanted.size()) != size) {
      return cannot_write(old, std::string("its ") + name + " is being changed");
    }
    if (::fgetxattr(file, name, present.data(), present.size()) == size && present == wanted) {
      continue;
    }
    if (::fsetxattr(file, name, wanted.data(), wanted.size(), 0) != 0) {
      return errno_error(
          formatted("cannot write {}: a new file cannot get its {}", old.string(), name), errno);
    }
  }
  return {};
}

// Gives an empty file the owner, the group, the access lists and the mode of `old`.
Result<void> take_after(int file, const fs::path& path, const struct stat& old) {
  struct stat fresh {};
  if (::fstat(file, &fresh) != 0) return cannot_write(path, errno);
  const bool same = fresh.st_uid == old.st_uid && fresh.st_gid == old.st_gid;
  mode_t mode = old.st_mode & 0777;
  if (!same && ::fchown(file, old.st_uid, old.st_gid) != 0) {
    // A different owner or group would change who can read the file, unless everybody can.
    if (!is_readable_by_all(path, mode)) {
      return cannot_write(path, "it belongs to user " + std::to_string(old.st_uid) + " and group " +
                                    std::to_string(old.st_gid) +
                                    ", which only root can give to a new one");
    }
    // The members of the old group count as others from now on.
    if ((mode & S_IWGRP) == 0) mode &= ~static_cast<mode_t>(S_IWOTH);
    mode &= ~static_cast<mode_t>(S_IWGRP);
  }
  if (Result<void> good = copy_access_lists(file, path); !good) return good;
  if (::fchmod(file, mode) != 0) return cannot_write(path, errno);
  return {};
}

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

Result<void> create_file(const fs::path& path, std::string_view text, const FileAccess& access) {
  const auto& [user, group, mode] = access;
  const UniqueFd file(
      ::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode ? 0600 : 0666));
  const auto failure = [&path](const char* what) {
    return Error{Errc::io, formatted("{}{}: {}", what, path.parent_path().string(),
                                     std::generic_category().message(errno))};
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

Result<std::string> read_file(const fs::path& path, std::size_t bytes_max) {
  const auto failed = [&path](int error) {
    return Error{error == ENOENT ? Errc::not_found : Errc::io,
                 errno_error("cannot read " + path.string(), error).message};
  };
  const UniqueFd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (!file.valid()) return failed(errno);
  std::string text;
  for (;;) {
    char bytes[16'384];
    const ssize_t size = ::read(file.get(), bytes, sizeof(bytes));
    if (size == 0) return text;
    if (size < 0 && errno == EINTR) continue;
    if (size < 0) return failed(errno);
    // Pipes and devices do not tell their size beforehand.
    if (static_cast<std::size_t>(size) > bytes_max - text.size()) {
      return Error{Errc::io, formatted("cannot read {}: it is {}", path.string(),
                                       over_limit_text(bytes_max))};
    }
    text.append(bytes, static_cast<std::size_t>(size));
  }
}

Result<std::optional<std::string>> read_file_if_present(const fs::path& path,
                                                        std::size_t bytes_max) {
  Result<std::string> bytes = read_file(path, bytes_max);
  if (bytes) return std::optional(std::move(*bytes));
  if (bytes.error().code == Errc::not_found) return std::optional<std::string>();
  return bytes.error();
}

Result<void> write_synced(const fs::path& path, std::string_view bytes) {
  const int file = ::open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);
  if (file < 0) return cannot_write(path, errno);
  return fill(file, path, bytes);
}

Result<void> rename_over(const fs::path& from, const fs::path& to) {
  if (std::rename(from.c_str(), to.c_str()) != 0) return cannot_write(to, errno);
  return {};
}

Result<void> sync_directory_of(const fs::path& path) {
  const fs::path folder = folder_of(path);
  const UniqueFd directory(::open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (directory && ::fsync(directory.get()) == 0) return {};
  return errno_error("cannot sync " + folder.string(), errno);
}

Result<void> replace_durably(const fs::path& path, std::string_view bytes, unsigned mode,
                             fs::path fresh) {
  if (fresh.empty()) fresh = path.string() + ".new";
  ::unlink(fresh.c_str());  // a leftover may be a symbolic link, or belong to another user
  const int file = ::open(fresh.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);
  if (file < 0) return cannot_write(fresh, errno);
  ::fchmod(file, mode);  // undoes the umask; some file systems have no modes
  Result<void> done = fill(file, fresh, bytes);
  if (done) done = rename_over(fresh, path);
  if (done) return sync_directory_of(path);
  ::unlink(fresh.c_str());
  return done;
}

Result<FilePlace> find_place(const fs::path& named) {
  struct stat there {};
  const bool exists = ::stat(named.c_str(), &there) == 0;
  if (exists && S_ISDIR(there.st_mode)) return cannot_write(named, EISDIR);
  if (exists && !S_ISREG(there.st_mode)) return FilePlace{named, true};
  fs::path path = named;
  for (int i = 0; i < kLinksMax; ++i) {
    std::error_code error;
    // A link in /proc (/dev/stdout leads to one) stands for an open file, which may have no name
    // any more.
    if (exists && fs::canonical(folder_of(path), error).string().starts_with("/proc/")) {
      return FilePlace{named, true};
    }
    const fs::path next = fs::read_symlink(path, error);
    if (error) return FilePlace{path, false};
    path = path.parent_path() / next;
  }
  return cannot_write(named, ELOOP);
}

fs::path successor_path(const fs::path& old) {
  // The suffix is random because containers that share a volume often have equal process ids.
  const std::string number = std::to_string(std::random_device()());
  return old.parent_path() / ("." + old.filename().string() + ".conclave-" + number);
}

Result<void> check_replaceable(const fs::path& old) {
  const fs::path trial = successor_path(old);
  const int file = ::open(trial.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  if (file < 0) {
    const int error = errno;
    return errno_error(formatted("cannot write {}: {}", old.string(), folder_of(old).string()),
                       error);
  }
  ::close(file);
  ::unlink(trial.c_str());
  return {};
}

Result<void> write_successor(const fs::path& fresh, const fs::path& old, std::string_view bytes) {
  struct stat before {};
  const bool replaces = ::stat(old.c_str(), &before) == 0;
  // A killed process may have left a file of this name that other users can read.
  std::error_code ignored;
  fs::remove(fresh, ignored);
  const int file =
      ::open(fresh.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, replaces ? 0600 : 0666);
  // Errors name the user's file. The other name differs each time, so they would all look new.
  if (file < 0) return cannot_write(old, errno);
  Result<void> good = replaces ? take_after(file, old, before) : Result<void>();
  if (good) return fill(file, old, bytes);
  ::close(file);
  fs::remove(fresh, ignored);
  return good;
}

}  // namespace conclave
