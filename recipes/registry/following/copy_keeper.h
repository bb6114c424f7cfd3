#pragma once

#include <filesystem>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <thread>

#include "conclave/base/result.h"
#include "conclave/registry/following/directory_core.h"

namespace conclave::registry {

// Writes a directory's copy to disk from a background thread: after each change, at the pace of
// copy_pace.h, and otherwise every minute to refresh the copy's timestamp. Destroying it writes
// the last state, too.
class CopyKeeper {
 public:
  CopyKeeper(std::shared_ptr<DirectoryCore> core, std::filesystem::path path);

  std::optional<Error> problem() const;

 private:
  void keep(const std::stop_token& stop);
  void write(const DirectoryCore::State& state);

  std::shared_ptr<DirectoryCore> core_;
  std::filesystem::path path_;
  mutable std::mutex mutex_;
  std::optional<Error> problem_;  // under mutex_
  std::jthread thread_;           // last, since it uses the others until it is joined
};

// Errors: io: `path` is a directory or a device, or no file can be made beside it.
Result<void> check_copy_path(const std::filesystem::path& path);

// The time since the copy was up to date, by the wall clock; never below 0.
Duration age_of(const DirectoryCopy& copy);

}  // namespace conclave::registry
