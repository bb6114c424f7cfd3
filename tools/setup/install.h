#pragma once

#include <chrono>
#include <filesystem>
#include <string>

#include "conclave/base/result.h"
#include "conclave/setup/install_plan.h"

namespace conclave::setup {

struct InstallOptions {
  std::string bundle_path{};
  std::filesystem::path root = "/";
  bool is_forced = false;
  bool is_dry_run = false;
  // These can only lengthen a client's default timeouts. Shorter ones in a machine's settings must
  // not make an installation fail.
  std::chrono::milliseconds dial_timeout{};
  std::chrono::milliseconds request_timeout{};
};

// `conclave setup install`: gathers the facts for install_plan.h, carries the plan out, and tries
// the result.
Result<void> install(const InstallOptions& options);

// The parts of install() that a restore needs too.

// Errors: io; those of Bundle::decode().
Result<Bundle> read_bundle(const std::string& path);
// `bundle` may be null. Also warns if the bundle or the machine has the CA's key. Errors: io.
Result<MachineFacts> gather_facts(const Bundle* bundle, const std::filesystem::path& root);

}  // namespace conclave::setup
