#pragma once

#include <chrono>
#include <cstdint>
#include <stop_token>
#include <string>
#include <string_view>

#include "conclave/base/os/unique_fd.h"
#include "conclave/base/result.h"
#include "conclave/node/sha256.h"

namespace conclave::cli {

// A file that appears at its path complete or not at all, even if this process or the machine
// crashes: the bytes go to PATH.part, which commit() syncs and renames. Only its owner can read it.
// If the path is a symbolic link, this holds for the file that the link leads to.
//
// A FIFO, a device and standard output ("-") cannot be replaced: they are written to as the bytes
// come.
//
// One process at a time writes PATH.part; one that was killed leaves it behind for the next to
// overwrite. Errors are io and name the path.
class SnapshotFile {
 public:
  // What becomes of a file that is at the path. To keep it is an error.
  enum class Existing : std::uint8_t { replace, keep };

  // The time that a writer gets to end after a signal. None if it writes in place: there is nothing
  // to remove, and the reader may block it for ever.
  static std::chrono::milliseconds patience_for(const std::string& path);

  // If the path is a FIFO, blocks until it has a reader.
  static Result<SnapshotFile> create(const std::string& path,
                                     Existing existing = Existing::replace);
  SnapshotFile(SnapshotFile&&) noexcept = default;
  SnapshotFile& operator=(SnapshotFile&&) = delete;
  // Removes PATH.part, unless commit() has succeeded.
  ~SnapshotFile();

  Result<void> append(std::string_view bytes);
  // Appends the hash of all bytes so far, as a snapshot of etcd's ends. Call it in place of
  // sha256().
  Result<void> append_sha256();
  // Call it before commit(). If the path has a snapshot, this checks the new one, and renames the
  // old one unless the new one continues its history. Returns the name that it has given, if any.
  Result<std::string> set_other_history_aside(std::stop_token stop);
  Result<void> commit();

  // Whether the bytes go to standard output. Then nothing else may be written there.
  bool is_standard_output() const;

  std::uint64_t size() const { return size_; }
  // The hash of all appended bytes, in hexadecimal. Call it once, after the last append().
  std::string sha256();

 private:
  SnapshotFile(std::string path, std::string part, UniqueFd file);
  Result<void> write_out(std::string_view bytes);
  bool rename_part() const;

  std::string path_;
  std::string part_;  // the path that is written to: PATH.part, or PATH for a FIFO or device
  UniqueFd file_;     // closed once committed or moved from
  server::Sha256 hash_;
  std::uint64_t size_ = 0;
  Existing existing_ = Existing::replace;
};

}  // namespace conclave::cli
