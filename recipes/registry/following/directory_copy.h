#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/store/types.h"

namespace conclave::registry {

// The copy that a directory keeps on disk, so that it can start while the store is away.
struct DirectoryCopy {
  std::string prefix{};  // of the keys that it follows
  std::uint64_t cluster_id = 0;
  std::int64_t revision = 0;
  std::int64_t written_ms = 0;  // by the wall clock, in milliseconds since 1970
  std::vector<KeyValue> kvs{};
};

// The file starts with a line that names the format. The fields below follow. Strings (prefix, key,
// value) have a 4-byte length in front, and numbers take 8 bytes:
//
//   prefix cluster_id revision written_ms count
//   { key value create_revision mod_revision version lease }
//
// and at the end the CRC-32C of all before it, in 4 bytes. Everything is little-endian.
std::string encode(const DirectoryCopy& copy);
// nullopt: the text is damaged, or of another form.
std::optional<DirectoryCopy> decode_copy(std::string_view text);

// The file for DirectoryOptions::copy. Each namespace has its own, so that a client never starts
// with another one's instances.
std::filesystem::path copy_path(const std::filesystem::path& given, std::string_view key_namespace);

// Reads the file, with the changes that a CopyWriter has journalled beside it.
// Errors: io, with the path; not_found: there is no such file; corrupt: it is damaged; refused: it
// is something else.
Result<DirectoryCopy> read_copy(const std::filesystem::path& path);
// Replaces the file as a whole, or the one that a symbolic link leads to. Errors: io, with the
// path; the old file stays then.
Result<void> write_copy(const std::filesystem::path& path, const DirectoryCopy& copy);

// Keeps a copy on disk, and writes about as much as has changed.
//
// The changes of a large copy are appended to a journal, `.NAME.changes` beside the file. Each
// record is a string with a copy that has only the changed keys; a deleted key has the mod_revision
// -1. Its prefix is the file's checksum, so a journal counts only for the file that it continues. A
// damaged record ends the journal.
//
// Not thread-safe.
class CopyWriter {
 public:
  explicit CopyWriter(std::filesystem::path path) : path_(std::move(path)) {}

  // The keys must be sorted. Errors: those of write_copy().
  Result<void> write(DirectoryCopy copy);

 private:
  bool append_changes(const std::filesystem::path& file, const DirectoryCopy& copy);

  std::filesystem::path path_;
  std::vector<KeyValue> written_;
  std::string checksum_;
  std::size_t file_bytes_ = 0;  // 0: the next write replaces the file
  std::size_t journal_bytes_ = 0;
};

// How soon a directory's copy may be written again. Pure.
//
// A copy that lags gives a restarted process an old list, or an empty one, for as long as the store
// is away. So a few changes in a row are written promptly. Each write goes through the whole
// directory, so one that never stops changing is written only every kSteady.
class CopyPace {
 public:
  static constexpr Duration kPrompt = std::chrono::milliseconds(200);
  static constexpr Duration kSteady = std::chrono::seconds(5);
  static constexpr int kBurst = 5;

  // Counts a write that has ended at `now`, and returns the pause before the next one.
  Duration pause_after_write(Instant now) {
    paid_until_ = std::max(paid_until_, now) + kSteady;
    return std::max(kPrompt, paid_until_ - now - kBurst * kSteady);
  }

 private:
  Instant paid_until_{};  // when the writes so far would have ended at the steady pace
};

}  // namespace conclave::registry
