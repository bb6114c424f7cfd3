#pragma once

#include <chrono>
#include <memory>
#include <span>
#include <stop_token>
#include <string>
#include <vector>

#include "conclave/base/os/file_access.h"
#include "conclave/base/result.h"
#include "conclave/render/renderer.h"

namespace conclave::render {

struct FileOptions {
  std::string path{};
  FileAccess access{};
  // Each list holds shell commands, which run in order until one fails.
  std::vector<std::string> checks{};
  std::vector<std::string> installed_checks{};
  std::vector<std::string> exec{};
  std::chrono::milliseconds exec_timeout{};  // the time limit for each command, or 0 for none
};

// Opens the file that `conclave render` keeps up to date. New content is written to a temporary
// file, which is renamed over the old file and keeps its permissions. A symbolic link is followed.
// A mount point cannot be replaced by a rename, so it is overwritten. A FIFO or a device is written
// to directly.
//
// The record, the fallback, the reload mark and the backups are hidden files in the same directory,
// so that `include *` does not match them. For a mount point in a read-only directory, they are
// kept under $TMPDIR.
//
// Call this while the process has only one thread, because it forks for each shell command. `stop`
// terminates the commands, and cancels the wait for a FIFO's reader. Errors: io if the path is a
// directory or cannot be written; invalid_argument if a check is configured for a FIFO or a device.
Result<std::unique_ptr<OutputFile>> open_file(const FileOptions& options,
                                              std::span<char> command_line, std::stop_token stop);

}  // namespace conclave::render
