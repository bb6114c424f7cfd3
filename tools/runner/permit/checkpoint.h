#pragma once

#include <filesystem>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/session/fence.h"

namespace conclave::runner {

// How `conclave checkpoint` reaches the checkpoint of the run that it is a part of.

// Names the file of a pinned permit's or a rollout's checkpoint. It is empty for other permits.
inline constexpr const char* kCheckpointFileVariable = "CONCLAVE_CHECKPOINT_FILE";
// The id of a semaphore's permit. It is empty if the permit has no checkpoint.
inline constexpr const char* kRunIdVariable = "CONCLAVE_RUN_ID";

// The checkpoint in that file; nullopt: there is none. Errors: not_held: the run is over; io;
// corrupt.
Result<std::optional<std::string>> read_checkpoint_file(const std::filesystem::path& file);
Result<void> write_checkpoint_file(const std::filesystem::path& file, const std::string& bytes);
// The host of a rollout keeps its checkpoint on its own disk alone, and sets no RunAccess.
bool is_rollout_checkpoint(const std::filesystem::path& file);

// What `conclave semaphore` writes into the environment of its command.
struct RunAccess {
  using Environment = std::function<std::optional<std::string>(const std::string& name)>;

  std::string semaphore{};
  std::string id{};             // empty: the permit has no id, and so no checkpoint
  std::vector<Guard> guards{};  // as long as all of them hold, the command has its permit

  std::vector<std::pair<std::string, std::string>> variables() const;
  // Errc::invalid_argument: this is no command of a semaphore, or its permit has no id.
  static Result<RunAccess> from(const Environment& environment);
};

}  // namespace conclave::runner
