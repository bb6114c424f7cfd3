#pragma once

#include <chrono>
#include <filesystem>
#include <memory>
#include <optional>
#include <span>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "conclave/base/os/file.h"
#include "conclave/base/result.h"
#include "conclave/render/driver/file_access.h"
#include "conclave/render/renderer.h"
#include "conclave/runner/guardian/guarded_command.h"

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
class RenderedFile final : public OutputFile {
 public:
  // Call this while the process has only one thread: it forks a process for each shell line.
  // Errors: io: the path is a directory, the file's folder cannot be written to, or the kernel
  // refuses; invalid_argument: a check needs a file that can be replaced.
  static Result<std::unique_ptr<RenderedFile>> open(const FileOptions& options,
                                                    std::span<char> command_line);

  explicit RenderedFile(std::string path) : path_(std::move(path)) {}
  RenderedFile(const RenderedFile&) = delete;
  RenderedFile& operator=(const RenderedFile&) = delete;

  // Ends the shell lines, and the wait for the reader of a FIFO.
  void stop_by(std::stop_token stop) { stop_ = std::move(stop); }

  Result<std::optional<std::string>> read() override;
  std::string read_record() override;
  Result<void> write_record(const std::string& text) override;
  Result<std::string> save(const std::string& text) override;
  std::optional<std::string> read_fallback() override;
  Result<void> write_fallback(const std::string& text) override;
  void remove_fallback() override;
  Result<void> prepare(const std::string& text, bool checks) override;
  Result<void> install() override;
  void discard() override;
  Result<void> remove() override;
  Result<void> check_installed() override;
  Result<void> exec() override;
  void mark_reload(bool is_open) override;
  bool has_reload_mark() override;

 private:
  Result<void> check_writable();
  // The file's hidden neighbour with this ending.
  std::filesystem::path beside(const std::string& ending) const;
  // Writes a file that only those can read who can read the rendered one.
  Result<void> write_alike(const std::filesystem::path& path, const std::string& text) const;
  Result<void> put_beside(const std::filesystem::path& path, const std::string& text) const;
  Result<void> run(std::vector<GuardedCommand>& lines, const char* flag, const std::string& file,
                   Errc too_long);

  const std::string path_;
  FileAccess access_{};
  FilePlace place_{};              // as of the last read()
  std::filesystem::path spare_{};  // the temporary folder, if there is one
  std::filesystem::path fresh_{};  // the prepared file
  std::string prepared_{};         // its text
  std::vector<GuardedCommand> checks_{};
  std::vector<GuardedCommand> installed_checks_{};
  std::vector<GuardedCommand> exec_{};
  std::chrono::milliseconds timeout_{};  // for each of them; 0: none
  std::stop_token stop_{};
  // For a FIFO or a device.
  std::optional<std::string> written_{};
  std::string record_{};
};

}  // namespace conclave::render
