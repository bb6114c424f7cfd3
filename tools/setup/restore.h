#pragma once

#include <filesystem>
#include <string>

#include "conclave/base/result.h"

namespace conclave::setup {

struct RestoreOptions {
  std::string snapshot_path{};
  std::string bundle_path{};  // a bundle to install, or empty to keep the certificate and settings
  // The restore's id. If it is empty, restore() only checks, and prints a command with a new id.
  std::string id{};
  std::filesystem::path root = "/";
  bool is_forced = false;
  bool is_dry_run = false;
};

// Implements `conclave setup restore`: applies the plan of restore_plan.h, and verifies the result.
// Without an id nothing is restored, so the call then fails unless it is a dry run.
Result<void> restore(const RestoreOptions& options);

}  // namespace conclave::setup
