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

// A directory's on-disk cache, which lets it start while the cluster is unreachable.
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
// The file ends with a 4-byte CRC-32C of all preceding bytes. All numbers are little-endian.
std::string encode(const DirectoryCopy& copy);
// Returns nullopt if the text is damaged or has another format.
std::optional<DirectoryCopy> decode_copy(std::string_view text);

// The file for DirectoryOptions::copy. Each namespace has its own, so that a client never starts
// with another one's instances.
std::filesystem::path copy_path(const std::filesystem::path& given, std::string_view key_namespace);

// Reads the cache file, and applies the journal that a CopyWriter has written beside it. Errors:
// io, with the path; not_found if there is no such file; corrupt if the file is damaged; refused if
// the file is not a cache file.
Result<DirectoryCopy> read_copy(const std::filesystem::path& path);
// Replaces the whole file, following a symbolic link. On an error (io, with the path), the old file
// is kept.
Result<void> write_copy(const std::filesystem::path& path, const DirectoryCopy& copy);

// Keeps the cache file up to date. Each write is about as large as the change.
//
// Changes to a large file are appended to the journal `.NAME.changes`. Each record is an encoded
// DirectoryCopy with only the changed keys; a deleted key has the mod_revision -1. The record's
// `prefix` holds the file's checksum, so a journal is never applied to another file. Replay stops
// at the first damaged record.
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

// Limits how often the cache file is written. The class is pure.
//
// If the file lags, a process that restarts during an outage serves an old or empty list. So a
// short burst of changes is written promptly. But each write scans the whole directory, so a
// directory that changes constantly is written only every kSteady.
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
