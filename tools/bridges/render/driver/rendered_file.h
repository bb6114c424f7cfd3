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
  // Shell lines. Those of one list run in their order, until one fails.
  std::vector<std::string> checks{};
  std::vector<std::string> installed_checks{};
  std::vector<std::string> exec{};
  std::chrono::milliseconds exec_timeout{};  // for each of them; 0: none
};

// The file that `conclave render` keeps up to date. A new text is written to a file beside it,
// which is then renamed over the old one; who may read it stays the same. If the path is a symbolic
// link, all this holds for the file that the link leads to. A mount point cannot be renamed over,
// so it is overwritten. A FIFO or a device is written to directly.
//
// The record, the fallback, the mark and the copies are hidden files beside it, so that no
// `include *` takes them. If a mount point lies in a folder that cannot be written to, they are in
// one below $TMPDIR.
//
// Call this while the process has only one thread: it forks a process for each shell line. `stop`
// ends the shell lines, and the wait for the reader of a FIFO. Errors: io: the path is a directory,
// the file's folder cannot be written to, or the kernel refuses; invalid_argument: a check needs a
// file that can be replaced.
Result<std::unique_ptr<OutputFile>> open_file(const FileOptions& options,
                                              std::span<char> command_line, std::stop_token stop);

}  // namespace conclave::render
