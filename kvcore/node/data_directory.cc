#include "conclave/node/data_directory.h"

#include <array>
#include <cerrno>
#include <filesystem>
#include <optional>
#include <system_error>

#include <errno.h>
#include <linux/capability.h>
#include <pwd.h>
#include <sys/fsuid.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "conclave/api/revision_bump.h"
#include "conclave/base/bytes.h"
#include "conclave/base/crc32c.h"
#include "conclave/base/os/file.h"
#include "conclave/base/text/format.h"
#include "conclave/wal/disk.h"
#include "conclave/wal/recovery.h"

namespace conclave::server {
namespace {

namespace fs = std::filesystem;

// In a log that lies elsewhere: the file with the path of its data directory.
constexpr char kOwnerFile[] = "data-directory";

std::string full_path(const std::string& path) {
  std::error_code error;
  const fs::path full = fs::canonical(path, error);
  return error ? path : full.string();
}

Error failed(const std::string& what, const std::error_code& why) {
  return {Errc::io, what + ": " + why.message()};
}

Result<void> remove_all(const std::string& path) {
  std::error_code error;
  fs::remove_all(path, error);
  if (error) return failed("cannot remove " + path, error);
  return {};
}

Result<void> rename(const std::string& from, const std::string& to) {
  std::error_code error;
  fs::rename(from, to, error);
  if (error) return failed(formatted("cannot rename {} to {}", from, to), error);
  return {};
}

std::string with_checksum(std::string bytes) {
  append_le(bytes, crc32c(bytes));
  return bytes;
}

// Returns the text that with_checksum() was given, or nothing if the file is incomplete or damaged.
std::optional<std::string> read_checked(const std::string& path) {
  Result<std::string> content = read_file(path);
  if (!content) return std::nullopt;
  std::string bytes = *std::move(content);
  constexpr std::size_t kChecksumBytes = 4;
  if (bytes.size() < kChecksumBytes) return std::nullopt;
  const std::string checksum = bytes.substr(bytes.size() - kChecksumBytes);
  bytes.resize(bytes.size() - kChecksumBytes);
  if (ByteReader(checksum).le<std::uint32_t>() != crc32c(bytes)) return std::nullopt;
  return bytes;
}

// A path that cannot be examined is an error and does not count as absent: a member that overlooked
// the file `repairing` would vote too early.
Result<bool> exists(const std::string& path) {
  std::error_code error;
  const bool is_there = fs::exists(path, error);
  if (error) return failed("cannot look at " + path, error);
  return is_there;
}

bool surely_has_no_segment(const std::string& log) {
  std::error_code error;
  fs::directory_iterator file(log, error);
  for (; !error && file != fs::directory_iterator(); file.increment(error)) {
    if (file->path().extension() == ".log") return false;
  }
  return !error;
}

using FileStatus = struct stat;
constexpr gid_t kNoGroup = 65534;

// The first part of `path` that is not root's; with `is_link`, the first such link.
std::optional<FileStatus> foreign_part_of(const fs::path& path, bool is_link) {
  fs::path way;
  for (const fs::path& part : path) {
    FileStatus found{};
    if (::lstat((way /= part).c_str(), &found) != 0 || found.st_uid == 0) continue;
    if (!is_link || S_ISLNK(found.st_mode)) return found;
  }
  return std::nullopt;
}

// A directory that cannot be searched to its end counts too.
bool may_contain_foreign_link(const std::string& path) {
  std::error_code error;
  for (fs::recursive_directory_iterator entry(path, error); !error; entry.increment(error)) {
    if (entry == fs::recursive_directory_iterator()) return false;
    if (foreign_part_of(entry->path(), /*is_link=*/true)) break;
  }
  return true;
}

// See AsDataOwner.
std::optional<FileStatus> owner_to_act_as(const std::string& path, bool is_repair) {
  if (const auto link = foreign_part_of(path, /*is_link=*/true)) return link;
  FileStatus found{};
  const bool is_there = ::stat(path.c_str(), &found) == 0;
  if (!is_there) ::stat(fs::path(path + "/..").lexically_normal().c_str(), &found);
  FileStatus member{};
  const bool has_data = ::lstat((path + "/member").c_str(), &member) == 0;
  if (member.st_uid != 0) return member;
  if (found.st_uid == 0) return std::nullopt;
  const passwd* service = ::getpwnam("conclave");  // NOLINT(concurrency-mt-unsafe): at the start
  const bool is_meant = (is_there && is_repair) || (service && found.st_uid == service->pw_uid);
  if ((is_meant && !has_data) || (is_there && may_contain_foreign_link(path))) return found;
  return std::nullopt;
}

// Sets whether this thread uses a capability, if it may have it. Returns whether it did before.
bool use_capability(int capability, bool is_used) {
  __user_cap_header_struct header{_LINUX_CAPABILITY_VERSION_3, 0};
  std::array<__user_cap_data_struct, 2> sets{};
  if (::syscall(SYS_capget, &header, sets.data()) != 0) return false;
  const std::uint32_t bit = sets[0].permitted & CAP_TO_MASK(capability);
  const std::uint32_t before = sets[0].effective;
  sets[0].effective = is_used ? before | bit : before & ~bit;
  if (sets[0].effective != before) ::syscall(SYS_capset, &header, sets.data());
  return (before & bit) != 0;
}

Error gone_under_member(const std::string& path) {
  return {Errc::io, path + " was deleted or moved while this member ran; the member stops, since " +
                        "what it writes would be lost"};
}

}  // namespace

Result<void> DataDirectory::make() const {
  std::error_code error;
  const bool was_there = fs::is_directory(path_, error);
  wal::PosixDisk disk;
  if (Result<void> made = disk.make_directory(path_); !made) {
    return Error{Errc::io, formatted("data directory {} cannot be made: {}; choose another with "
                                     "--data-dir, or let user {} write there",
                                     path_, made.error().message, ::geteuid())};
  }
  // An earlier process may have made the directory and ended before it synced the parent. Errors
  // are ignored, since this user may not be allowed to open the parent.
  if (was_there) (void)sync_directory_of(path_);
  return {};
}

Result<bool> DataDirectory::has_log_directory() const {
  const Result<bool> is_there = exists(log());
  std::error_code error;
  if (!is_there || *is_there || !fs::is_symlink(log(), error)) return is_there;
  return Error{Errc::io,
               formatted("the log of this member lies in {}, which does not exist: is its disk "
                         "mounted? If the log is lost for good, remove the link {}",
                         fs::read_symlink(log(), error).string(), log())};
}

Result<std::optional<std::string>> DataDirectory::read_log_metadata() const {
  const Result<bool> is_there = has_log_directory();
  if (!is_there) return is_there.error();
  if (!*is_there) return std::optional<std::string>();
  wal::PosixDisk disk;
  return wal::read_metadata(disk, log());
}

Result<bool> DataDirectory::has_store() const {
  return exists(store() + "/data.mdb");
}

Result<bool> DataDirectory::has_later_files() const {
  for (const std::string& file :
       {member(), store() + "/data.mdb", store() + "/data.mdb-lock", installing(),
        path_of(Mark::repairing), damaged(), path_of(Mark::removed), path_of(Mark::alone)}) {
    if (Result<bool> is_there = exists(file); !is_there || *is_there) return is_there;
  }
  return false;
}

Result<std::vector<DataDirectory::PlacedLog>> DataDirectory::logs_below(
    const std::string& elsewhere) const {
  std::vector<PlacedLog> logs;
  const Result<bool> is_there = exists(elsewhere);
  if (!is_there) return is_there.error();
  if (!*is_there) return logs;
  wal::PosixDisk disk;
  const Result<std::vector<std::string>> names = disk.list(elsewhere);
  if (!names) return names.error();
  for (const std::string& name : *names) {
    if (!name.starts_with("log-")) continue;
    const fs::path place = fs::path(elsewhere) / name;
    // One that cannot be read is another user's.
    const Result<std::optional<std::string>> metadata = wal::read_metadata(disk, place);
    const std::string bytes = metadata ? metadata->value_or("") : "";
    if (bytes.empty()) continue;
    const Result<std::string> owner = read_file(place / kOwnerFile);
    logs.push_back(
        {place, bytes, owner ? std::optional(*owner == full_path(path_)) : std::nullopt});
  }
  return logs;
}

Result<void> DataDirectory::place_log(const std::string& elsewhere) const {
  const Result<bool> is_there = has_log_directory();
  if (!is_there) return is_there.error();
  if (*is_there) return {};
  std::error_code error;
  const fs::path target = fs::absolute(elsewhere, error);
  if (error) return failed("cannot look at " + elsewhere, error);
  wal::PosixDisk disk;
  // Under AsDataOwner, root uses its own rights for a path in which no other user has a say.
  const bool had_rights = use_capability(CAP_DAC_OVERRIDE, true);
  if (foreign_part_of(target, /*is_link=*/false)) use_capability(CAP_DAC_OVERRIDE, had_rights);
  const Result<void> made = disk.make_directory(target);
  // Takes the first free name. Other directories may belong to another member, to a log that was
  // put aside, or to a start that failed.
  fs::path place;
  for (int number = 1; made; ++number) {
    place = target / ("log-" + std::to_string(number));
    if (fs::create_directory(place, error) || error) break;
  }
  use_capability(CAP_DAC_OVERRIDE, had_rights);
  if (!made) return made.error();
  if (error) return failed("cannot make " + place.string(), error);
  if (Result<void> named = write_synced(place / kOwnerFile, full_path(path_)); !named) return named;
  if (Result<void> synced = disk.sync_directory(target); !synced) return synced;
  fs::create_directory_symlink(place, log(), error);
  if (error) return failed("cannot make the link " + log(), error);
  return disk.sync_directory(path_);
}

Result<std::optional<std::string>> DataDirectory::read_member() const {
  const Result<bool> is_there = exists(member());
  if (!is_there) return is_there.error();
  if (!*is_there) return std::optional<std::string>();
  std::error_code error;
  if (fs::is_directory(member(), error)) {
    return Error{Errc::refused,
                 path_ + " is a data directory of etcd's; choose another with " + "--data-dir"};
  }
  std::optional<std::string> bytes = read_checked(member());
  if (bytes) return bytes;
  return Error{Errc::corrupt, member() + " is damaged; it says which member this is"};
}

Result<void> DataDirectory::write_member(const std::string& bytes) const {
  return replace_durably(member(), with_checksum(bytes), 0600);
}

std::function<Result<void>()> DataDirectory::presence_check() const {
  std::error_code error;
  const fs::path full = fs::absolute(path_, error);
  const DataDirectory directory(error ? path_ : full.string());
  struct stat first {};
  if (::stat(directory.log().c_str(), &first) != 0) return [] { return Result<void>(); };
  return [directory, first]() -> Result<void> {
    const std::string log = directory.log();
    // The log keeps its directory open, so no other gets that inode.
    struct stat now {};
    const bool is_other = ::stat(log.c_str(), &now) == 0
                              ? now.st_dev != first.st_dev || now.st_ino != first.st_ino
                              : errno == ENOENT || errno == ENOTDIR;
    if (is_other || surely_has_no_segment(log)) return gone_under_member(log);
    const Result<bool> has_store = directory.has_store();
    if (has_store && !*has_store) return gone_under_member(directory.store());
    return {};
  };
}

Result<void> DataDirectory::clear_incoming() const {
  return remove_all(incoming());
}

Result<void> DataDirectory::write_durably(const std::string& file, const std::string& bytes) const {
  if (Result<void> removed = remove_all(file); !removed) return removed;
  wal::PosixDisk disk;
  auto created = disk.create(file);
  if (!created) return created.error();
  if (Result<void> written = (*created)->write(0, bytes); !written) return written;
  if (Result<void> synced = (*created)->sync(); !synced) return synced;
  return disk.sync_directory(path_);
}

Result<void> DataDirectory::remove_durably(const std::string& file) const {
  const Result<bool> is_there = exists(file);
  if (!is_there) return is_there.error();
  if (!*is_there) return {};
  if (Result<void> removed = remove_all(file); !removed) return removed;
  return wal::PosixDisk().sync_directory(path_);
}

Result<void> DataDirectory::install(raft::LogPosition position) const {
  std::string bytes;
  append_le(bytes, position.index);
  append_le(bytes, position.term);
  const std::string marker = with_checksum(bytes);
  if (Result<void> written = write_durably(installing(), marker); !written) return written;
  return exchange_stores();
}

// Can be repeated after a crash: completed steps are skipped.
Result<void> DataDirectory::exchange_stores() const {
  const Result<bool> has_come = exists(incoming());
  if (!has_come) return has_come.error();
  if (!*has_come) return {};
  const Result<bool> has_store = exists(store());
  if (!has_store) return has_store.error();
  if (*has_store) {
    if (Result<void> removed = remove_all(replaced()); !removed) return removed;
    if (Result<void> renamed = rename(store(), replaced()); !renamed) return renamed;
  }
  if (Result<void> renamed = rename(incoming(), store()); !renamed) return renamed;
  return wal::PosixDisk().sync_directory(path_);
}

Result<void> DataDirectory::end_installation() const {
  if (Result<void> removed = remove_durably(installing()); !removed) return removed;
  return remove_all(replaced());
}

Result<std::optional<raft::LogPosition>> DataDirectory::resume_installation() const {
  const Result<bool> is_installing = exists(installing());
  if (!is_installing) return is_installing.error();
  if (!*is_installing) {
    // Removes an incomplete snapshot, or a store that is not needed any more.
    if (Result<void> removed = clear_incoming(); !removed) return removed.error();
    if (Result<void> removed = remove_all(replaced()); !removed) return removed.error();
    return std::optional<raft::LogPosition>();
  }
  const std::optional<std::string> bytes = read_checked(installing());
  ByteReader reader(bytes ? std::string_view(*bytes) : std::string_view());
  const auto index = reader.le<std::uint64_t>();
  const auto term = reader.le<std::uint64_t>();
  if (!term) {
    // The file is incomplete, so no store was exchanged yet.
    if (Result<void> removed = remove_durably(installing()); !removed) return removed.error();
    if (Result<void> removed = clear_incoming(); !removed) return removed.error();
    return std::optional<raft::LogPosition>();
  }
  if (Result<void> exchanged = exchange_stores(); !exchanged) return exchanged.error();
  return std::optional(raft::LogPosition{*term, *index});
}

Result<void> DataDirectory::mark_damaged(const std::string& reason) const {
  const Result<void> written = write_durably(damaged(), with_checksum(reason));
  if (written) return {};
  // If the disk is full, an empty file serves as the mark.
  const Result<bool> is_named = exists(damaged());
  if (!is_named || !*is_named) return written;
  return wal::PosixDisk().sync_directory(path_);
}

Result<std::optional<std::string>> DataDirectory::damage() const {
  const Result<bool> is_marked = exists(damaged());
  if (!is_marked) return is_marked.error();
  if (!*is_marked) return std::optional<std::string>();
  // A mark counts even if its text is damaged.
  return std::optional(read_checked(damaged()).value_or("found while the member ran"));
}

std::string DataDirectory::path_of(Mark mark) const {
  constexpr std::array kNames{"/removed",   "/alone",  "/restoring",
                              "/repairing", "/halted", "/revision"};
  return path_ + kNames.at(static_cast<std::size_t>(mark));
}

Result<bool> DataDirectory::has(Mark mark) const {
  return exists(path_of(mark));
}

std::string DataDirectory::banishment() const {
  std::string text = read_file(path_of(Mark::removed)).value_or("");
  return text == "1\n" ? "" : text;
}

void DataDirectory::record_revision(std::int64_t revision) const {
  if (revision < api::kRevisionBump) return;
  static_cast<void>(
      replace_durably(path_of(Mark::revision), std::to_string(revision) + "\n", 0600));
}

Result<void> DataDirectory::mark_alone() const {
  if (Result<void> resumed = clear(Mark::halted); !resumed) return resumed;
  if (Result<void> kept = clear(Mark::removed); !kept) return kept;
  return set(Mark::alone);
}

Result<void> DataDirectory::mark_repairing() const {
  const Result<bool> is_marked = has(Mark::repairing);
  if (!is_marked) return is_marked.error();
  return *is_marked ? wal::PosixDisk().sync_directory(path_) : set(Mark::repairing);
}

Result<std::string> DataDirectory::put_aside() const {
  if (Result<void> marked = mark_repairing(); !marked) return marked.error();
  int number = 1;
  for (;; ++number) {
    const Result<bool> is_taken = exists(path_ + "/damaged-" + std::to_string(number));
    if (!is_taken) return is_taken.error();
    if (!*is_taken) break;
  }
  const std::string aside = path_ + "/damaged-" + std::to_string(number);
  std::error_code error;
  fs::create_directory(aside, error);
  if (error) return failed("cannot make " + aside, error);
  for (const char* name : {"log", "store"}) {
    const Result<bool> is_there = exists(path_ + "/" + name);
    if (!is_there) return is_there.error();
    if (!*is_there) continue;
    if (Result<void> moved = rename(path_ + "/" + name, aside + "/" + name); !moved) {
      return moved.error();
    }
  }
  if (Result<void> removed = remove_durably(installing()); !removed) return removed.error();
  if (Result<void> synced = wal::PosixDisk().sync_directory(path_); !synced) return synced.error();
  if (Result<void> removed = remove_durably(damaged()); !removed) return removed.error();
  return aside;
}

Result<void> check_links_to(const std::string& path) {
  const auto link = foreign_part_of(path, /*is_link=*/true);
  FileStatus end{};
  if (!link || ::stat(path.c_str(), &end) != 0 || end.st_uid == link->st_uid) return {};
  return Error{Errc::refused, path + " leads through a link of user " +
                                  std::to_string(link->st_uid) +
                                  " to another user's files; name the directory itself"};
}

AsDataOwner::AsDataOwner(const std::string& path, bool is_repair) {
  const auto owner = ::geteuid() == 0 ? owner_to_act_as(path, is_repair) : std::nullopt;
  if (!owner) return;
  std::vector<gid_t>& groups = former_groups_.emplace(::getgroups(0, nullptr));
  if (::getgroups(static_cast<int>(groups.size()), groups.data()) < 0) groups.clear();
  int parent_death_signal = 0;  // the kernel clears this signal when the ids change
  ::prctl(PR_GET_PDEATHSIG, &parent_death_signal);
  ::syscall(SYS_setgroups, 0, nullptr);  // the library's function would change all threads
  // The owner need not be in the file's group, and must not get the rights of root's group.
  ::setfsgid(owner->st_gid != 0 ? owner->st_gid : kNoGroup);
  ::setfsuid(owner->st_uid);  // this drops root's rights to files
  use_capability(CAP_DAC_READ_SEARCH, true);
  ::prctl(PR_SET_PDEATHSIG, parent_death_signal);
}

AsDataOwner::~AsDataOwner() {
  if (!former_groups_) return;
  ::setfsuid(0);
  ::setfsgid(::getegid());
  ::syscall(SYS_setgroups, former_groups_->size(), former_groups_->data());
}

}  // namespace conclave::server
