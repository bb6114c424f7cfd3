#pragma once

#include <chrono>
#include <optional>
#include <stop_token>
#include <string>

#include "conclave/base/result.h"
#include "conclave/cli/verbs/context.h"
#include "conclave/runner/guardian/guarded_command.h"

namespace conclave::cli {

// The file that `conclave render` keeps up to date. A new text is written to a file beside it,
// which the shell line of --check has to accept, and which is then renamed over the old file; after
// that the shell line of --exec runs. The mode and the owner stay. If the path is a symbolic link,
// all this holds for the file that the link leads to. A FIFO or a device is written to directly.
class RenderedFile {
 public:
  // Call this while the process has only one thread: it forks a process for each shell line.
  // Errors: io: the path is a directory, the file's folder cannot be written to, or the kernel
  // refuses; invalid_argument: --check needs a file that can be replaced.
  static Result<RenderedFile> prepare(const Invocation& invocation, std::string path);

  struct Replacement {
    bool is_new = false;  // the file has changed
    // The failure of --exec. The next call runs it again, even if the text is the same.
    std::optional<Error> exec_error{};
  };
  // After an error the old file is unchanged. Errors: io: the new file cannot be written; refused:
  // --check has failed; cancelled.
  Result<Replacement> replace(const std::string& text, const std::stop_token& stop);

 private:
  explicit RenderedFile(std::string path) : path_(std::move(path)) {}
  // Returns whether the file has changed.
  Result<bool> write(const std::string& text, const std::stop_token& stop);

  std::string path_;
  std::optional<GuardedCommand> check_{};
  std::optional<GuardedCommand> exec_{};
  std::chrono::milliseconds timeout_{};   // for each of them; 0: none
  std::optional<std::string> written_{};  // the last text, for a FIFO or a device
  // Whether --exec has succeeded since the last change. False at first: an earlier process may have
  // ended after it changed the file and before it ran --exec.
  bool told_ = false;
};

}  // namespace conclave::cli
