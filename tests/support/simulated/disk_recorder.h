#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "tests/support/simulated/disk_model.h"

namespace conclave::test {

// Records what this program really writes and syncs below a directory, by replacing the C library's
// functions. For power-cut tests of code without a disk port, such as LMDB. Link
// conclave_disk_recorder explicitly.
//
// Records open, write, pwrite, writev, pwritev, fdatasync, fsync, ftruncate, rename, unlink and
// remove of all threads, but no stores through a mapping; LMDB makes those only to its lock file.
class DiskRecorder {
 public:
  struct Operation {
    enum class Kind {
      create,
      write,
      write_through,
      sync,
      truncate,
      rename,
      remove,
      sync_directory,
      note,  // added by the test, see note()
    };
    Kind kind;
    std::string path;          // of the file or directory
    std::string to;            // rename
    std::uint64_t offset = 0;  // write; size of truncate; number of note
    std::string bytes;         // write
  };

  // Only one recorder may exist at a time. The directory's path must not contain links.
  explicit DiskRecorder(std::string directory);
  DiskRecorder(const DiskRecorder&) = delete;
  DiskRecorder& operator=(const DiskRecorder&) = delete;
  ~DiskRecorder();

  // Adds a number to the record, so that a test can tell later what had been acknowledged by then.
  void note(std::uint64_t number);
  std::vector<Operation> operations() const;

  // Applies a recorded operation to a model.
  static void replay(const Operation& operation, DiskModel& model);
};

// Writes the files that a model holds below `from` to the directory `to`, without LMDB's lock
// files.
void write_image(const DiskModel& model, const std::string& from, const std::string& to);

}  // namespace conclave::test
