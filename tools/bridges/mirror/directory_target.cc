#include <algorithm>
#include <cerrno>
#include <climits>
#include <cstdio>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include <dirent.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "conclave/base/bytes.h"
#include "conclave/base/os/file.h"
#include "conclave/base/text/numbers.h"
#include "conclave/base/text/split.h"
#include "conclave/base/text/utf8.h"
#include "conclave/mirror/target.h"
#include "conclave/session/key_part.h"

namespace conclave::mirror {
namespace {

namespace fs = std::filesystem;

constexpr char kState[] = "%state";
constexpr char kNames[] = "%names";
constexpr char kNew[] = "%new";      // a file that is being written
constexpr char kMoved[] = "%moved";  // a file that moves into a new directory, or out of one
constexpr char kValue[] = "%value";
constexpr char kLong[] = "%long";
constexpr char kEmptyPart[] = "%empty";

std::string file_name_of(std::string_view part) {
  if (part.empty()) return kEmptyPart;
  const bool dots = part == "." || part == "..";
  std::string out;
  for (const char c : part) {
    out += dots || c == '%' || is_ascii_control(c) ? "%" + hex_encoded({&c, 1}) : std::string(1, c);
  }
  return out;
}

// Each "/" begins a folder. "%" and control characters are written as %25 and so on, an empty part
// as %empty, and the parts "." and ".." as %2e and %2e%2e.
fs::path path_of(std::string_view name) {
  std::string path;
  for (const std::string_view part : split_at(name, '/')) path += "/" + file_name_of(part);
  return path.substr(1);
}

// The digests that a mirror's file may have. A new digest is recorded before the file is written.
struct FileRecord {
  std::optional<Digest> last{};  // nullopt: the mirror of an earlier release has written the file
  std::optional<Digest> former{};
};
using FileRecords = std::map<std::string, FileRecord>;

// The file %names has one name per line. A following line "%=DIGEST" gives that file's new digest,
// and "%-" says that the file was deleted. So a change is appended without rewriting the list.
FileRecords decode_records(std::string_view text) {
  FileRecords records;
  std::string name;
  // Ignore a last line without a newline, which a crash has truncated.
  while (text.contains('\n')) {
    const std::string_view line = take_until(text, '\n');
    if (line == "%-") {
      records.erase(name);
    } else if (line.starts_with("%=")) {
      FileRecord& record = records[name];
      record.former = std::exchange(record.last, leading_integer<Digest>(line.substr(2), 16));
    } else {
      name = line == kEmptyPart ? "" : session::decode_part(line);
      records.try_emplace(name);
    }
  }
  return records;
}

std::string encode_records(const FileRecords& records) {
  std::string text;
  for (const auto& [name, record] : records) {
    text += file_name_of(name) + '\n';
    if (record.former) text += "%=" + hex(*record.former) + '\n';
    if (record.last) text += "%=" + hex(*record.last) + '\n';
  }
  return text;
}

// Returns the lines of %names for one change. `value` is nullopt if the file was deleted.
std::string record_lines(std::string_view name, std::optional<Digest> value) {
  return file_name_of(name) + (value ? "\n%=" + hex(*value) + '\n' : "\n%-\n");
}

fs::file_type type_of(const fs::path& path) {
  return fs::symlink_status(path).type();
}

// Lists the tree, but skips unreadable folders and follows no links. Others may have added both.
fs::recursive_directory_iterator all_below(const fs::path& root) {
  return fs::recursive_directory_iterator(root, fs::directory_options::skip_permission_denied);
}
bool is_folder(const fs::directory_entry& entry) {
  return !entry.is_symlink() && entry.is_directory();
}

Result<void> append_synced(const fs::path& path, const std::string& text) {
  const std::unique_ptr<FILE, int (*)(FILE*)> file(std::fopen(path.c_str(), "ae"), std::fclose);
  if (file && std::fwrite(text.data(), 1, text.size(), file.get()) == text.size() &&
      std::fflush(file.get()) == 0 && ::fdatasync(::fileno(file.get())) == 0) {
    return {};
  }
  return errno_error("cannot write " + path.string(), errno);
}

template <class Work>
auto catching(const fs::path& root, const Work& work) -> decltype(work()) {
  try {
    return work();
  } catch (const fs::filesystem_error& error) {
    const fs::path& path = error.path1().empty() ? root : error.path1();
    return errno_error("cannot use " + path.string(), error.code().value());
  }
}

class DirectoryTarget final : public MirrorTarget {
 public:
  DirectoryTarget(Process& process, fs::path root, bool replaces, FileAccess access)
      : process_(process), root_(std::move(root)), replaces_(replaces), access_(access) {}

  std::size_t changes_max() const override { return 1000; }

  Result<MirrorState> open(const MirrorOrigin& origin) override {
    return catching(root_, [&] { return take_over(origin); });
  }

  Result<CopiedKeys> list(const Progress& progress) override {
    return catching(root_, [&]() -> Result<CopiedKeys> {
      files_ = count_files();
      CopiedKeys copy;
      for (const auto& [name, record] : records_) {
        if (process_.is_stopped()) return interrupted();
        const auto found = probe_at(name);
        if (!found) return found.error();
        if (const std::optional<CopiedKey>& copied = *found) copy.emplace(name, *copied);
        progress(std::ssize(copy), std::ssize(records_));
      }
      return copy;
    });
  }

  Result<void> check(bool counts) override {
    const auto text = read_file_if_present(root_ / kState);
    if (!text) return text.error();
    if (*text != stored_) return Error{Errc::mismatch, root_.string() + " has lost the copy"};
    return catching(root_, [&]() -> Result<void> {
      if (!counts || count_files() == files_) return {};
      return Error{Errc::mismatch, "others have added or removed files in " + root_.string()};
    });
  }

  void set_author(const std::string& name, const CopiedKey& copied) override {
    record(name, copied.author == Author::mirror ? copied.digest : 0);
  }

  Result<WriteResult> write(std::span<const Change> changes, const MirrorState& state) override {
    if (Result<void> there = check(false); !there) return there.error();
    return catching(root_, [&] { return change_files(changes, state); });
  }

 private:
  // The functions below may throw filesystem_error.

  // Returns the path of the key's file, or of its folder if there are keys below it.
  fs::path place_of(const std::string& name) const {
    fs::path path = root_ / path_of(name);
    // Reserve room for "/%value", because the file may later become a directory.
    const bool fits = path.native().size() + sizeof(kValue) + 1 < PATH_MAX &&
                      std::all_of(path.begin(), path.end(), [this](const fs::path& part) {
                        return name_bytes_max_ < 0 || std::ssize(part.native()) <= name_bytes_max_;
                      });
    return fits ? path : root_ / kLong / hex(digest_of(name));
  }

  fs::path file_of(const std::string& name) const {
    const fs::path place = place_of(name);
    return type_of(place) == fs::file_type::directory ? place / kValue : place;
  }

  // Creates a folder for the users who may read the files. --owner does not own it, because that
  // user could then plant symbolic links. If the group cannot be set, the first file write fails.
  void make_folder(const fs::path& path) const {
    if (fs::exists(path)) return;
    fs::create_directories(path);
    const bool is_given_away = access_.user.value_or(::geteuid()) != ::geteuid();
    const mode_t readers = is_given_away ? 044 : access_.mode.value_or(0) & 044;
    if (::chown(path.c_str(), ::geteuid(), access_.group.value_or(static_cast<gid_t>(-1))) == 0)
      ::chmod(path.c_str(), 0700 | readers | readers >> 2);
  }

  Result<MirrorState> take_over(const MirrorOrigin& origin) {
    const bool is_chosen = access_.user || access_.group || access_.mode;
    if (struct stat there{}; !is_chosen && ::stat((root_ / kState).c_str(), &there) == 0) {
      if (::geteuid() == 0) access_ = {.user = there.st_uid, .group = there.st_gid};
      access_.mode = there.st_mode & 0777;
    }
    access_ = access_.or_private();
    make_folder(root_);
    // Take the lock again, because the directory may have been replaced.
    lock_.reset();
    lock_.reset(::opendir(root_.c_str()));
    if (lock_ && ::flock(::dirfd(lock_.get()), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
      return Error{Errc::refused, "another mirror writes to " + root_.string()};
    }
    name_bytes_max_ = ::pathconf(root_.c_str(), _PC_NAME_MAX);
    const auto text = read_file_if_present(root_ / kState);
    if (!text) return text.error();
    const auto is_foreign = [](const fs::path& path) { return path.filename() != kNew; };
    if (!*text && !was_open_ && std::any_of(fs::directory_iterator(root_), {}, is_foreign)) {
      return Error{Errc::refused, root_.string() +
                                      " has files that no mirror has written; give it an empty "
                                      "directory, or a new one"};
    }
    MirrorState state = MirrorState::decode(text->value_or(stored_));
    if (const auto other = state.other_than(origin)) {
      if (!replaces_) {
        return Error{Errc::refused, root_.string() + " has " + *other +
                                        "; give it another directory, or --replace"};
      }
      state = {};
    }
    state.origin = origin;
    const auto names = read_file_if_present(root_ / kNames, kStoreCopyBytesMax);
    if (!names) return names.error();
    // If %names was deleted, keep the records that this process has in memory.
    if (*names) records_ = decode_records(names->value_or(""));
    // Without %names, the mirror cannot recognize its own files, unless the copy was empty.
    Result<void> good = clean_up(/*knows_own=*/names->has_value() || state.own_sum == Digest{0});
    stored_ = state.encode();
    if (good && *text != stored_) good = replace_file(root_ / kState, stored_);
    if (good) good = store_records(true);
    if (!good) return good.error();
    was_open_ = true;
    return state;
  }

  // Removes the leftovers of a mirror that exited in the middle of a change.
  Result<void> clean_up(bool knows_own) {
    std::set<std::string> own;
    for (const char* file : {kState, kNames, kNew, kMoved}) own.insert(root_ / file);
    std::erase_if(records_, [&](const auto& record) {
      const fs::path file = file_of(record.first);
      own.insert(file);
      return type_of(file) == fs::file_type::not_found;
    });
    std::vector<fs::path> folders;
    std::optional<std::string> foreign;
    for (const auto& entry : all_below(root_)) {
      if (is_folder(entry)) {
        folders.push_back(entry.path());
      } else if (!was_open_ && !foreign && !own.contains(entry.path())) {
        foreign = entry.path();
      }
    }
    if (foreign && !knows_own) {
      return Error{Errc::refused,
                   *foreign + " was not written by a mirror; move it out of " + root_.string()};
    }
    if (foreign) {
      process_.warn(*foreign + " was not written by a mirror; such files stay as they are");
      folders.clear();  // other programs may need their empty folders, as in .git
    }
    for (const char* file : {kNew, kMoved}) fs::remove(root_ / file);
    // Empty directories could be in the way of a file. Subdirectories come later in the list.
    for (auto folder = folders.rbegin(); folder != folders.rend() && !was_open_; ++folder) {
      std::error_code not_empty;
      fs::remove(*folder, not_empty);
    }
    return {};
  }

  // Returns false if a link or another user's file is where the key needs a folder.
  bool has_usable_parents(const std::string& name) const {
    if (place_of(name).parent_path() == root_ / kLong) return true;
    for (std::size_t slash = name.find('/'); slash != std::string::npos;
         slash = name.find('/', slash + 1)) {
      const std::string above = name.substr(0, slash);
      const fs::file_type type = type_of(root_ / path_of(above));
      if (type == fs::file_type::directory) continue;
      return type == fs::file_type::not_found ||
             (type == fs::file_type::regular && records_.contains(above));
    }
    return true;
  }

  Result<std::optional<CopiedKey>> probe_at(const std::string& name) const {
    const std::optional<CopiedKey> unmanaged = CopiedKey{.author = Author::unmanaged};
    if (!has_usable_parents(name)) return unmanaged;
    const fs::path file = file_of(name);
    const fs::file_type type = type_of(file);
    if (type == fs::file_type::not_found) return std::optional<CopiedKey>();
    const auto record = records_.find(name);
    if (type != fs::file_type::regular || record == records_.end()) return unmanaged;
    const Result<std::string> text = read_file(file, kStoreCopyBytesMax);
    if (!text) return Error{Errc::io, text.error().message};
    CopiedKey copied{.digest = digest_of(*text), .author = Author::probably_mirror};
    if (record->second.last) {
      const bool is_own =
          record->second.last == copied.digest || record->second.former == copied.digest;
      copied.author = is_own ? Author::mirror : Author::other;
    }
    return std::optional(copied);
  }

  std::int64_t count_files() const {
    return std::count_if(all_below(root_), {}, [](const auto& entry) {
      return !is_folder(entry) && !entry.path().native().ends_with(kNames);
    });
  }

  Result<WriteResult> change_files(std::span<const Change> changes, const MirrorState& state) {
    WriteResult written;
    for (const Change& change : changes) {
      const auto found = probe_at(change.name);
      if (!found) return found.error();
      const std::optional<CopiedKey>& copied = *found;
      const bool is_expected = copied && change.expected ? copied->digest == change.expected->digest
                                                         : !copied && !change.expected;
      if (!is_expected) written.found[change.name] = copied;
    }
    if (!written.found.empty()) {
      written.outcome = WriteResult::Outcome::unexpected;
      return written;
    }
    // Record the digests before writing the files, so that no file looks foreign after a crash.
    for (const Change& change : changes) {
      if (change.value) record(change.name, digest_of(*change.value));
    }
    Result<void> good = store_records(false);
    for (auto change = changes.begin(); good && change != changes.end(); ++change) {
      if (process_.is_stopped()) return interrupted();
      if (change->value) {
        good = write_file(change->name, *change->value);
      } else {
        erase_file(change->name);
      }
      files_ += (change->value ? 1 : 0) - (change->expected ? 1 : 0);
    }
    if (good) good = store_records(records_.empty() || appended_ > 2 * records_.size() + 1000);
    if (good) good = replace_file(root_ / kState, state.encode());
    if (!good) return good.error();
    stored_ = state.encode();
    return written;
  }

  void record(const std::string& name, std::optional<Digest> value) {
    if (value) {
      FileRecord& record = records_[name];
      record.former = std::exchange(record.last, value);
    } else {
      records_.erase(name);
    }
    unstored_ += record_lines(name, value);
    ++appended_;
  }

  Result<void> store_records(bool anew) {
    const std::string lines = std::exchange(unstored_, {});
    if (!anew && lines.empty()) return {};
    if (!anew && fs::exists(root_ / kNames)) return append_synced(root_ / kNames, lines);
    appended_ = 0;
    if (!records_.empty()) return replace_file(root_ / kNames, encode_records(records_));
    fs::remove(root_ / kNames);
    return {};
  }

  Result<void> replace_file(const fs::path& file, const std::string& text) const {
    FileAccess access = access_;
    if (file == root_ / kNames)
      access.mode = access.mode.value_or(0) | 0600;  // we append to %names
    fs::remove(root_ / kNew);
    const Result<void> good = fs::exists(file) ? write_successor(root_ / kNew, file, text)
                                               : create_file(root_ / kNew, text, access);
    return good ? rename_over(root_ / kNew, file) : good;
  }

  Result<void> write_file(const std::string& name, const std::string& value) {
    const fs::path place = place_of(name);
    fs::path folder = root_;
    for (const fs::path& part : place.lexically_relative(root_).parent_path()) {
      folder /= part;
      // If another key's file is in the way, it becomes %value in the new directory.
      const bool in_the_way = type_of(folder) == fs::file_type::regular;
      if (in_the_way) fs::rename(folder, root_ / kMoved);
      make_folder(folder);
      if (in_the_way) fs::rename(root_ / kMoved, folder / kValue);
    }
    if (place.parent_path() == root_ / kLong && !fs::exists(place)) {
      process_.inform("a key whose name is too long for a file is in " + place.string());
    }
    ::rmdir(place.c_str());  // removes the directory only if it is empty
    return replace_file(file_of(name), value);
  }

  void erase_file(const std::string& name) {
    const fs::path file = file_of(name);
    fs::remove(file);
    record(name, std::nullopt);
    // Remove parent directories that are now empty, and turn one with only %value into a file.
    for (fs::path above = file.lexically_relative(root_).parent_path(); !above.empty();
         above = above.parent_path()) {
      const fs::path folder = root_ / above;
      if (::rmdir(folder.c_str()) == 0) continue;
      const auto is_value = [](const fs::path& path) { return path.filename() == kValue; };
      if (!fs::exists(folder / kValue) ||
          !std::all_of(fs::directory_iterator(folder), {}, is_value)) {
        return;
      }
      fs::rename(folder / kValue, root_ / kMoved);
      fs::remove(folder);
      fs::rename(root_ / kMoved, folder);
      return;
    }
  }

  Process& process_;
  const fs::path root_;
  const bool replaces_;
  FileAccess access_;  // the owner and mode of new files
  // Holds the lock on the directory, until this object is destroyed.
  std::unique_ptr<DIR, int (*)(DIR*)> lock_{nullptr, ::closedir};
  bool was_open_ = false;
  long name_bytes_max_ = 0;  // the length limit of a file name
  std::string stored_{};     // the text of %state
  FileRecords records_{};
  std::string unstored_{};    // lines not yet written to %names
  std::size_t appended_ = 0;  // changes in %names since it was written anew
  std::int64_t files_ = 0;    // the number of files that the directory should have
};

}  // namespace

std::unique_ptr<MirrorTarget> make_directory_target(Process& process, fs::path root, bool replaces,
                                                    FileAccess access) {
  return std::make_unique<DirectoryTarget>(process, std::move(root), replaces, access);
}

}  // namespace conclave::mirror
