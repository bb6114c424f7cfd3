#pragma once

#include <optional>
#include <string>
#include <utility>

#include <sys/types.h>

#include "conclave/base/result.h"
#include "conclave/node/data_directory.h"

namespace conclave::server {

// Finds out whether log or store were deleted or moved under a running member. Writes to the open
// files would go on succeeding, and all be lost with the process.
//
// Threads: run it where the store's files are exchanged, so that it never sees them half-way. It
// blocks for the disk.
class DirectoryCheck {
 public:
  // Call it once the log is open. A member whose log is on no real disk is not checked.
  explicit DirectoryCheck(const DataDirectory& directory);

  // Errc::io: a part is gone. A part that only cannot be looked at now counts as present.
  Result<void> run() const;

 private:
  const DataDirectory directory_;  // by its full path
  // Device and inode of the log's directory. The log keeps it open, so no other gets this number.
  std::optional<std::pair<dev_t, ino_t>> log_;
};

}  // namespace conclave::server
