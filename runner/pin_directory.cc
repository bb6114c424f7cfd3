#include "conclave/runner/pin_directory.h"

#include <array>
#include <cerrno>
#include <cstdint>
#include <random>
#include <sstream>
#include <system_error>

#include <fcntl.h>
#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include "conclave/base/bytes.h"
#include "conclave/base/crc32c.h"
#include "conclave/base/os/file.h"
#include "conclave/base/text/text.h"

namespace conclave::runner {
namespace {

namespace fs = std::filesystem;

Error cannot_use(const fs::path& path, int error) {
  return {Errc::io, "cannot use " + path.string() + ": " + std::generic_category().message(error)};
}

Result<void> sync_directory(const fs::path& path) {
  const UniqueFd directory(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!directory.valid() || ::fsync(directory.get()) != 0) return cannot_use(path, errno);
  return {};
}

Result<void> replace_durably(const fs::path& path, std::string_view bytes) {
  const fs::path fresh = successor_path(path);
  Result<void> done = write_synced(fresh, bytes);
  // Whatever the umask is, a command that runs under sudo leaves a file that its runner can read.
  // The directory keeps others out.
  if (done && ::chmod(fresh.c_str(), 0644) != 0) done = cannot_use(fresh, errno);
  if (done) done = rename_over(fresh, path);
  if (done) return sync_directory(path.parent_path());
  ::unlink(fresh.c_str());
  return done;
}

// Locks of an open file description pass over fork, and last until its last holder has ended.
int lock_bytes(const UniqueFd& file, int command, short type, off_t start, off_t length) {
  struct flock range {};
  range.l_type = type;
  range.l_whence = SEEK_SET;
  range.l_start = start;
  range.l_len = length;
  return ::fcntl(file.get(), command, &range) == 0 ? 0 : errno;
}

Result<std::string> number_of(const fs::path& directory, const UniqueFd& lock) {
  if (const int error = lock_bytes(lock, F_OFD_SETLKW, F_WRLCK, 0, 1); error != 0) {
    return cannot_use(directory / "lock", error);
  }
  Result<std::string> number = read_file(directory / "machine");
  if (!number && number.error().code == Errc::not_found) {
    number = PinDirectory::draw_token() + "\n";
    if (Result<void> made = replace_durably(directory / "machine", *number); !made) {
      number = made.error();
    }
  }
  lock_bytes(lock, F_OFD_SETLK, F_UNLCK, 0, 1);
  return number;
}

std::string file_prefix(const PinnedRun& run) {
  return hex(crc32c(run.name + "\n" + run.holder.id)) + "-";
}

fs::path run_path(fs::path checkpoint) {
  return checkpoint.replace_extension(".run");
}

bool share_an_endpoint(const std::string& some, const std::string& others) {
  const std::string all = "," + others + ",";
  std::istringstream list(some);
  for (std::string one; std::getline(list, one, ',');) {
    if (all.find("," + one + ",") != std::string::npos) return true;
  }
  return false;
}

Result<void> check_not_over(const fs::path& checkpoint) {
  if (::access(run_path(checkpoint).c_str(), F_OK) == 0) return {};
  if (errno != ENOENT) return cannot_use(checkpoint, errno);
  return Error{Errc::not_held, "the run is over"};
}

}  // namespace

Result<fs::path> PinDirectory::usual_path() {
  if (::geteuid() == 0) return fs::path("/var/lib/conclave-pinned");
  passwd user{};
  passwd* found = nullptr;
  std::array<char, 16384> texts{};
  ::getpwuid_r(::geteuid(), &user, texts.data(), texts.size(), &found);
  if (found == nullptr || user.pw_dir[0] != '/') return Error{Errc::io, "this user has no home"};
  return fs::path(user.pw_dir) / ".local/state/conclave-pinned";
}

Result<PinDirectory> PinDirectory::open(const fs::path& path) {
  std::error_code failure;
  const fs::path full = fs::absolute(path, failure);
  if (!failure && fs::create_directories(full, failure)) {
    fs::permissions(full, fs::perms::owner_all, failure);
  }
  if (failure) return cannot_use(path, failure.value());
  UniqueFd lock(::open((full / "lock").c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
  if (!lock.valid()) return cannot_use(full, errno);
  const Result<std::string> number = number_of(full, lock);
  if (!number) return number.error();
  // The machine-id is not for others to see, and a container may have none.
  const Result<std::string> id = read_file("/etc/machine-id");
  std::string machine = HolderInfo::of_this_process("").host + "-" + hex(crc32c(id ? *id : "")) +
                        "-" + std::string(trimmed(*number));
  return PinDirectory(full, std::move(lock), std::move(machine));
}

std::string PinDirectory::draw_token() {
  std::random_device device;
  return session::hex16((static_cast<std::uint64_t>(device()) << 32) | device());
}

Result<std::optional<PinnedRun>> PinDirectory::find(const PinnedRun& wanted) const {
  const std::string prefix = file_prefix(wanted);
  std::optional<PinnedRun> by_token;
  std::error_code failure;
  for (fs::directory_iterator entry(path_, failure), end; !failure && entry != end;
       entry.increment(failure)) {
    const fs::path& file = entry->path();
    if (file.extension() != ".run" || !file.filename().string().starts_with(prefix)) continue;
    const Result<std::string> text = read_file(file);
    if (!text && text.error().code == Errc::not_found) continue;
    if (!text) return text.error();
    std::optional<PinnedRun> run = PinnedRun::decode(*text);
    if (!run) {
      return Error{Errc::corrupt,
                   file.string() + " is damaged: delete it to go by the store alone"};
    }
    if (run->name != wanted.name || run->holder.id != wanted.holder.id) continue;
    if (run->holder.pin.machine != machine_) continue;
    if (share_an_endpoint(run->endpoints, wanted.endpoints)) return run;
    if (run->holder.pin.token == wanted.holder.pin.token) by_token = std::move(run);
  }
  if (failure) return cannot_use(path_, failure.value());
  return by_token;
}

Result<bool> PinDirectory::try_lock(const std::string& token) {
  lock_bytes(lock_, F_OFD_SETLK, F_UNLCK, 0, 0);
  const int error = lock_bytes(lock_, F_OFD_SETLK, F_WRLCK, off_t{1} + crc32c(token) / 4, 1);
  if (error == 0 || error == EAGAIN || error == EACCES) return error == 0;
  return cannot_use(path_ / "lock", error);
}

fs::path PinDirectory::checkpoint_path(const PinnedRun& run) const {
  return path_ / (file_prefix(run) + session::encode_part(run.holder.pin.token) + ".checkpoint");
}

Result<void> PinDirectory::save(const PinnedRun& run) const {
  return replace_durably(run_path(checkpoint_path(run)), run.encode());
}

// The run goes first: without its checkpoint it would begin again.
Result<void> PinDirectory::remove(const PinnedRun& run) const {
  for (const fs::path& file : {run_path(checkpoint_path(run)), checkpoint_path(run)}) {
    if (::unlink(file.c_str()) != 0 && errno != ENOENT) return cannot_use(file, errno);
  }
  return sync_directory(path_);
}

Result<void> write_pinned_file(const fs::path& path, std::string_view bytes) {
  return replace_durably(path, bytes);
}

Result<std::optional<std::string>> read_pinned_checkpoint(const fs::path& path) {
  Result<std::string> bytes = read_file(path);
  if (Result<void> held = check_not_over(path); !held) return held.error();
  if (bytes) return std::optional(*std::move(bytes));
  if (bytes.error().code == Errc::not_found) return std::optional<std::string>();
  return bytes.error();
}

Result<void> write_pinned_checkpoint(const fs::path& path, std::string_view bytes) {
  if (Result<void> held = check_not_over(path); !held) return held;
  return replace_durably(path, bytes);
}

}  // namespace conclave::runner
