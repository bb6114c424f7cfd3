#pragma once

#include <chrono>
#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/play/child.h"

namespace play {

// A temporary directory, which the destructor removes.
class TemporaryDirectory {
 public:
  static conclave::Result<TemporaryDirectory> make();

  TemporaryDirectory(TemporaryDirectory&&) noexcept;
  TemporaryDirectory& operator=(TemporaryDirectory&&) = delete;
  ~TemporaryDirectory();

  const std::filesystem::path& path() const { return path_; }

 private:
  explicit TemporaryDirectory(std::filesystem::path path) : path_(std::move(path)) {}

  std::filesystem::path path_;  // empty: moved away
};

// The processes of the demo and the lines that they print. The destructor ends the processes. Use
// it from the main thread only; see Child.
class Stage {
 public:
  struct Said {
    std::string who;
    std::string line;
  };

  explicit Stage(TemporaryDirectory directory) : directory_(std::move(directory)) {}

  const std::filesystem::path& directory() const { return directory_.path(); }

  conclave::Result<void> start(const std::string& name, const std::vector<std::string>& command,
                               Streams streams = {});
  // Starts this program again, in another role.
  conclave::Result<void> start_role(const std::string& name, std::vector<std::string> arguments);
  // Kills the process, if it runs.
  void remove(const std::string& name);
  // The process must have been started and not removed.
  Child& child(const std::string& name);

  // Waits until a process prints a line or `timeout` has passed, and returns all new lines.
  std::vector<Said> listen(std::chrono::milliseconds timeout);
  // The name of a process that has ended and was not removed; empty if there is none.
  std::string first_ended();
  // The last lines that it wrote to its standard error.
  std::vector<std::string> recent_output(const std::string& name, std::size_t lines_max) const;

 private:
  std::filesystem::path log_of(const std::string& name) const;

  TemporaryDirectory directory_;
  std::vector<std::unique_ptr<Child>> children_;  // destroyed before directory_, where they write
};

}  // namespace play
