#include "conclave/runner/permit/state_directory.h"

#include <array>
#include <cerrno>
#include <system_error>

#include <fcntl.h>
#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include "conclave/base/bytes.h"
#include "conclave/base/crc32c.h"
#include "conclave/base/os/file.h"
#include "conclave/base/os/host_identity.h"
#include "conclave/base/os/random_seed.h"
#include "conclave/base/text/key_namespace.h"
#include "conclave/base/text/text.h"
#include "conclave/session/key_part.h"

namespace conclave::runner {
namespace {

namespace fs = std::filesystem;

Error cannot_use(const fs::path& path, int error) {
  return errno_error("cannot use " + path.string(), error);
}

// Open file description (OFD) locks are inherited by fork, and last until the last holder exits.
int lock_bytes(const UniqueFd& file, int command, short type, off_t start, off_t length) {
  struct flock range {};
  range.l_type = type;
  range.l_whence = SEEK_SET;
  range.l_start = start;
  range.l_len = length;
  return ::fcntl(file.get(), command, &range) == 0 ? 0 : errno;
}

// Ignores $HOME, because the environment differs between a shell and cron.
Result<fs::path> default_state_path() {
  if (::geteuid() == 0) return fs::path("/var/lib/conclave-pinned");
  passwd user{};
  passwd* found = nullptr;
  std::array<char, 16384> texts{};
  ::getpwuid_r(::geteuid(), &user, texts.data(), texts.size(), &found);
  if (found == nullptr || user.pw_dir[0] != '/') return Error{Errc::io, "this user has no home"};
  return fs::path(user.pw_dir) / ".local/state/conclave-pinned";
}

}  // namespace

Result<StateDirectory> StateDirectory::open(const std::optional<fs::path>& path,
                                            std::string_view key_namespace) {
  const Result<fs::path> chosen = path ? *path : default_state_path();
  if (!chosen) return chosen.error();
  std::error_code failure;
  StateDirectory directory(fs::absolute(*chosen, failure));
  if (!failure && fs::create_directories(directory.path_, failure)) {
    fs::permissions(directory.path_, fs::perms::owner_all, failure);
  }
  if (failure) return cannot_use(*chosen, failure.value());
  if (!key_namespace.empty()) return open(directory.path_of(namespace_tag(key_namespace)));
  directory.lock_ =
      UniqueFd(::open(directory.path_of("lock").c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
  if (!directory.lock_.valid()) return cannot_use(directory.path_, errno);
  if (const int error = lock_bytes(directory.lock_, F_OFD_SETLKW, F_WRLCK, 0, 1); error != 0) {
    return cannot_use(directory.path_of("lock"), error);
  }
  const Result<std::string> number = directory.own_number();
  directory.unlock();
  if (!number) return number.error();
  directory.machine_id_ = own_installation(trimmed(*number));
  return directory;
}

Result<std::string> StateDirectory::own_number() {
  Result<std::string> stored = read_file(path_of("machine"));
  if (stored || stored.error().code != Errc::not_found) return stored;
  std::string number = session::hex16(random_seed()) + "\n";
  if (const Result<void> made = write("machine", number); !made) return made.error();
  return number;
}

void StateDirectory::unlock() {
  lock_bytes(lock_, F_OFD_SETLK, F_UNLCK, 0, 0);
}

Result<bool> StateDirectory::try_lock(const std::string& name) {
  unlock();
  const int error = lock_bytes(lock_, F_OFD_SETLK, F_WRLCK, off_t{1} + crc32c(name) / 4, 1);
  if (error == 0 || error == EAGAIN || error == EACCES) return error == 0;
  return cannot_use(path_of("lock"), error);
}

Result<std::vector<std::string>> StateDirectory::list() const {
  std::vector<std::string> names;
  std::error_code failure;
  for (fs::directory_iterator entry(path_, failure), end; !failure && entry != end;
       entry.increment(failure)) {
    names.push_back(entry->path().filename().string());
  }
  if (failure) return cannot_use(path_, failure.value());
  return names;
}

Result<std::optional<std::string>> StateDirectory::read(const std::string& name) const {
  return read_file_if_present(path_of(name));
}

Result<void> StateDirectory::write(const std::string& name, std::string_view bytes) {
  // Ignore the umask, so that the runner can read a file that its command wrote under sudo. The
  // directory's mode keeps other users out.
  const mode_t mode = has_private_files_ ? 0600 : 0644;
  return replace_durably(path_of(name), bytes, mode, successor_path(path_of(name)));
}

Result<void> StateDirectory::remove(const std::string& name) {
  const fs::path file = path_of(name);
  if (::unlink(file.c_str()) == 0) return sync_directory_of(file);
  return errno == ENOENT ? Result<void>() : cannot_use(file, errno);
}

}  // namespace conclave::runner
