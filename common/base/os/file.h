#pragma once

#include <cstddef>
#include <filesystem>
#include <optional>
#include <string>
#include <string_view>

#include "conclave/base/result.h"
#include "conclave/base/text/input_limits.h"

namespace conclave {

// Errors: not_found: there is no such file; io, with the path, also if it has over `bytes_max`.
Result<std::string> read_file(const std::filesystem::path& path,
                              std::size_t bytes_max = kInputBytesMax);
// The same, but a missing file is nullopt instead of an error.
Result<std::optional<std::string>> read_file_if_present(const std::filesystem::path& path,
                                                        std::size_t bytes_max = kInputBytesMax);

// For files that are replaced as a whole: first write a new one beside the old one, then rename it.

// Makes the file, or empties it, writes the bytes and syncs them. Errors: io, with the path.
Result<void> write_synced(const std::filesystem::path& path, std::string_view bytes);
// Gives the file `from` the name `to`, in place of a file that has it. Errors: io, with `to`.
Result<void> rename_over(const std::filesystem::path& from, const std::filesystem::path& to);
// Syncs the directory that contains `path`, so that a new or removed name survives a crash.
Result<void> sync_directory_of(const std::filesystem::path& path);
// Writes PATH.new with exactly this mode, renames it to `path`, and syncs both file and directory.
// Where several processes may write at once, pass a successor_path() as `fresh`. Errors: io.
Result<void> replace_durably(const std::filesystem::path& path, std::string_view bytes,
                             unsigned mode, std::filesystem::path fresh = {});

// The file to which a path given by a user leads.
struct FilePlace {
  std::filesystem::path path{};  // at the end of symbolic links; there may be no file yet
  // True if the bytes must be written to the path itself, because no new file can be renamed over
  // it: a FIFO, a device, or a file that a process has open, such as /dev/stdout.
  bool in_place = false;
};
// Errors: io: it is a directory, or links lead nowhere.
Result<FilePlace> find_place(const std::filesystem::path& path);

// A new hidden name beside `old`, for its successor. No other process gets the same name, so none
// can rename a file that another one is still writing or checking.
std::filesystem::path successor_path(const std::filesystem::path& old);

// Checks that a successor can be made beside `old`, by making and removing one: for root, access()
// also allows directories that take no files. Errors: io, with `old` and its directory.
Result<void> check_replaceable(const std::filesystem::path& old);

// Makes the file `fresh`, which is to replace `old`, and syncs it. `fresh` gets the owner, group
// and permissions of `old`, access lists included; if there is no `old`, the umask decides. If this
// process may not set owner and group, `fresh` is not writable for its group. Errors: io, with the
// path; also if the owner or group cannot be kept and not everybody may read `old`.
Result<void> write_successor(const std::filesystem::path& fresh, const std::filesystem::path& old,
                             std::string_view bytes);

}  // namespace conclave
