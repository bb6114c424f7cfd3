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
  // These timeouts apply only if they are longer than a client's defaults, so that short timeouts
  // in a host's settings cannot make an installation fail.
  std::chrono::milliseconds dial_timeout{};
  std::chrono::milliseconds request_timeout{};
};

// Implements `conclave setup install`: inspects the host, applies the plan of install_plan.h,
// and verifies the result.
Result<void> install(const InstallOptions& options);

Result<Bundle> read_bundle(const std::string& path);
// Inspects the host, and warns if the host or the bundle has the CA's private key. `bundle`
// may be null. Errors: io.
Result<HostFacts> gather_facts(const Bundle* bundle, const std::filesystem::path& root);

}  // namespace conclave::setup
