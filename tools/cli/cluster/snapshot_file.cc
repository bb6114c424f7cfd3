#include "conclave/cli/cluster/snapshot_file.h"

#include <cerrno>
#include <cstdio>
#include <system_error>
#include <utility>

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "conclave/base/os/file.h"
#include "conclave/base/os/write_all.h"
#include "conclave/base/text/numbers.h"
#include "conclave/node/restore.h"
#include "conclave/runner/supervisor/signals.h"

namespace conclave::cli {
namespace {

Error failed(const std::string& what, const std::string& path) {
  return {Errc::io, "cannot " + what + " " + path + ": " + std::generic_category().message(errno)};
}

// Whether the path still leads to the file that was opened there.
bool is_at(int fd, const char* path) {
  struct stat opened {};
  struct stat there {};
  return ::fstat(fd, &opened) == 0 && ::stat(path, &there) == 0 && opened.st_ino == there.st_ino &&
         opened.st_dev == there.st_dev;
}

}  // namespace

SnapshotFile::SnapshotFile(std::string path, std::string part, UniqueFd file)
    : path_(std::move(path)), part_(std::move(part)), file_(std::move(file)) {}

SnapshotFile::~SnapshotFile() {
  if (file_.valid() && part_ != path_) ::unlink(part_.c_str());
}

std::chrono::milliseconds SnapshotFile::patience_for(const std::string& path) {
  const Result<FilePlace> place = find_place(path);
  const bool is_in_place = path == "-" || (place && place->in_place);
  return is_in_place ? std::chrono::milliseconds(0) : StopOnSignal::kPatience;
}

Result<SnapshotFile> SnapshotFile::create(const std::string& named, Existing existing) {
  if (named == "-") {
    UniqueFd output(::fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 0));
    if (!output.valid()) return failed("write to", "standard output");
    return SnapshotFile("standard output", "standard output", std::move(output));
  }
  const Result<FilePlace> place = find_place(named);
  if (!place) return place.error();
  if (place->in_place) {
    UniqueFd file(::open(named.c_str(), O_WRONLY | O_APPEND | O_CLOEXEC));
    if (!file.valid()) return failed("write to", named);
    return SnapshotFile(named, named, std::move(file));
  }
  const std::string path = place->path.string();
  if (existing == Existing::keep && ::access(path.c_str(), F_OK) == 0) {
    return Error{Errc::io, named + " exists; remove it, or choose another name"};
  }
  const std::string part = path + ".part";
  UniqueFd file(::open(part.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
  if (!file.valid()) return failed("create", part);
  const bool locked = ::flock(file.get(), LOCK_EX | LOCK_NB) == 0;
  if (!locked && errno != EWOULDBLOCK) return failed("lock", part);
  // Another process that held the lock may have renamed or removed the file between open and lock.
  if (!locked || !is_at(file.get(), part.c_str())) {
    return Error{Errc::io, part + " is being written by another process"};
  }
  // A file left behind by a killed process may have other permissions.
  if (::ftruncate(file.get(), 0) != 0 || ::fchmod(file.get(), 0600) != 0) {
    return failed("empty", part);
  }
  SnapshotFile created(path, part, std::move(file));
  created.existing_ = existing;
  return created;
}

Result<void> SnapshotFile::append(std::string_view bytes) {
  hash_.add(bytes);
  return write_out(bytes);
}

Result<void> SnapshotFile::append_sha256() {
  return write_out(hash_.end());
}

Result<void> SnapshotFile::write_out(std::string_view bytes) {
  size_ += bytes.size();
  if (write_all(file_.get(), bytes) != 0) return failed("write", part_);
  return {};
}

Result<std::string> SnapshotFile::set_other_history_aside(std::stop_token stop) {
  if (part_ == path_ || ::access(path_.c_str(), F_OK) != 0) return std::string();
  const server::ReadOptions reading{.stop = std::move(stop)};
  const auto old = server::inspect_snapshot(path_, reading);
  // A file that cannot be read may be the better one. A damaged or foreign file is replaced.
  if (!old && (old.error().code == Errc::io || reading.stop.stop_requested())) return old.error();
  if (!old) return std::string();
  // A reader needs the shared lock, which still keeps other writers out.
  ::flock(file_.get(), LOCK_SH);
  const auto fresh = server::inspect_snapshot(part_, reading);
  if (!fresh) return fresh.error();
  if (fresh->history == old->history && fresh->revision >= old->revision) return std::string();
  const std::string aside = path_ + ".history_" + std::to_string(old->history) + "_revision_" +
                            std::to_string(old->revision);
  if (Result<void> renamed = rename_over(path_, aside); !renamed) return renamed.error();
  return aside;
}

// Sets errno if it fails.
bool SnapshotFile::rename_part() const {
  if (existing_ == Existing::replace) return std::rename(part_.c_str(), path_.c_str()) == 0;
  if (::renameat2(AT_FDCWD, part_.c_str(), AT_FDCWD, path_.c_str(), RENAME_NOREPLACE) == 0) {
    return true;
  }
  // NFS does not know that flag.
  return errno == EINVAL && ::link(part_.c_str(), path_.c_str()) == 0 &&
         ::unlink(part_.c_str()) == 0;
}

Result<void> SnapshotFile::commit() {
  const bool in_place = part_ == path_;
  // A pipe or a terminal cannot be synced, which fsync reports as EINVAL.
  if (::fsync(file_.get()) != 0 && !(in_place && errno == EINVAL)) return failed("sync", part_);
  if (in_place) {
    file_.reset();
    return {};
  }
  if (!rename_part()) return failed("rename " + part_ + " to", path_);
  file_.reset();
  return sync_directory_of(path_);
}

bool SnapshotFile::is_standard_output() const {
  struct stat ours {};
  struct stat output {};
  return part_ == path_ && ::fstat(file_.get(), &ours) == 0 &&
         ::fstat(STDOUT_FILENO, &output) == 0 && ours.st_ino == output.st_ino &&
         ours.st_dev == output.st_dev;
}

std::string SnapshotFile::sha256() {
  return hex_encoded(hash_.end());
}

}  // namespace conclave::cli
