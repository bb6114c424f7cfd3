#pragma once

#include <filesystem>
#include <string>

#include "conclave/base/result.h"

namespace conclave::setup {

struct RestoreOptions {
  std::string snapshot_path{};
  std::string bundle_path{};  // empty: the machine keeps its certificate and its settings
  std::string id{};           // empty: only check, and print the command with a new id
  std::filesystem::path root = "/";
  bool is_forced = false;
  bool is_dry_run = false;
};

// `conclave setup restore`: gathers the facts for restore_plan.h, carries the plan out, and tries
// the result. Without an id, it is an error unless it is a dry run, since nothing was restored.
Result<void> restore(const RestoreOptions& options);

}  // namespace conclave::setup
