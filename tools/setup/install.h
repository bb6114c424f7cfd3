#pragma once

#include <filesystem>
#include <string>

#include "conclave/base/result.h"

namespace conclave::setup {

struct InstallOptions {
  std::string bundle_path{};
  std::filesystem::path root = "/";
  bool is_forced = false;
  bool is_dry_run = false;
};

// `conclave setup install`: gathers the facts for install_plan.h, carries the plan out, and tries
// the result.
Result<void> install(const InstallOptions& options);

}  // namespace conclave::setup
