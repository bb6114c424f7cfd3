#pragma once

#include <filesystem>
#include <optional>
#include <string>

#include "conclave/base/result.h"
#include "conclave/runner/pin_directory.h"
#include "conclave/runner/rollout_run.h"

namespace conclave::runner {

// A host's files for one rollout, in the directory of its pinned permits:
//
//   rollout-<hash of the name>-<hash of the id>.run          its latest RolloutRun
//   rollout-<hash of the name>-<hash of the id>.checkpoint
//
// Errors of all functions: io, with the path. Lifetime: the directory must outlive it.
class RolloutFiles {
 public:
  RolloutFiles(PinDirectory& directory, const std::string& name, const std::string& id);

  const std::string& machine() const { return directory_->machine(); }
  // False: another process, or the command of one, uses the files.
  Result<bool> try_lock();
  // nullopt: there is none, or it came with a copy of another machine's disk. Errors: corrupt.
  Result<std::optional<RolloutRun>> load() const;
  Result<void> save(const RolloutRun& run) const;

  const std::filesystem::path& checkpoint_path() const { return checkpoint_; }
  Result<bool> has_checkpoint() const;
  // It is synced by the next save().
  Result<void> remove_checkpoint() const;

 private:
  PinDirectory* directory_;
  std::filesystem::path checkpoint_;
};

bool is_rollout_checkpoint(const std::filesystem::path& path);
// Errc::not_held unless the run of this checkpoint is under way.
Result<void> check_rollout_under_way(const std::filesystem::path& checkpoint);

}  // namespace conclave::runner
